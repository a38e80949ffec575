package api

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"time"

	"shoal/subjects"
)

// Defaults of a consumer.
const (
	defaultAckWait           = 30 * time.Second
	defaultMaxAckPending     = 1000
	defaultMaxWaiting        = 512
	defaultInactiveThreshold = 5 * time.Second
	defaultPriorityTimeout   = 2 * time.Minute
)

// Prepare sets the defaults of c and validates it for the given stream. If pedantic, it refuses to change a value
// that the client may rely on.
func (c *ConsumerConfig) Prepare(stream *StreamConfig, limits Limits, pedantic bool) *Error {
	r := &rules{pedantic: pedantic}
	c.setDefaults(r, stream.ConsumerLimits, limits)

	name := cmp.Or(c.Name, c.Durable)
	r.invalid(name != "" && !IsName(name), "consumer name "+nameRule)
	r.refuse(c.Durable != "" && c.Durable != name, CodeConsumerNamesDiffer)
	r.refuse(len(c.Durable) > maxName, CodeConsumerNameTooLong, maxName)
	r.refuse(len(name) > maxName, CodeConsumerCreateFailed, "error creating store for consumer")
	r.refuse(len(c.Description) > maxDescription, CodeConsumerDescriptionTooLong, maxDescription)
	r.refuse(metadataSize(c.Metadata) > maxMetadata, CodeConsumerMetadataTooLarge, "128KB")
	r.refuse(c.Replicas > 1 && !limits.Clustered, CodeReplicasNotSupported)
	r.refuse(c.Replicas < 0, CodeReplicasNegative)
	r.refuse(c.Replicas > max(stream.Replicas, 1), CodeReplicasExceedStream)
	r.refuse(c.Replicas > 0 && c.Replicas < stream.Replicas && stream.Retention != RetentionLimits, CodeReplicasMustMatch)
	c.checkAcks(r)
	if c.isPush() {
		c.checkPush(r, stream)
	} else {
		c.checkPull(r, stream, limits.Server.MaxRequestBatch)
	}
	for _, limit := range []int{limits.Server.MaxAckPending, limits.Account.MaxAckPending, stream.ConsumerLimits.MaxAckPending} {
		r.refuse(limit > 0 && c.MaxAckPending > limit, CodeMaxAckPendingTooLarge, limit)
	}
	limit := stream.ConsumerLimits.InactiveThreshold
	r.refuse(limit > 0 && c.InactiveThreshold > limit, CodeInactiveThresholdTooLarge, limit)
	c.checkFilters(r)
	c.checkStart(r)
	r.err = cmp.Or(r.err, CheckTime("opt_start_time", c.OptStartTime), CheckTime("pause_until", c.PauseUntil))
	c.checkPriority(r)
	if stream.Retention == RetentionWorkQueue && !c.Direct {
		r.refuse(c.AckPolicy != AckExplicit && c.AckPolicy != AckFlowControl, CodeWorkQueueAck)
	}
	c.SetRequiredLevel()
	return r.err
}

func (c *ConsumerConfig) isPush() bool { return c.DeliverSubject != "" }

func (c *ConsumerConfig) setDefaults(r *rules, stream ConsumerLimits, limits Limits) {
	defaultUnlimited(r, &c.MaxDeliver, "max_deliver")
	adjust(r, c.MaxAckPending < -1, &c.MaxAckPending, -1, "max_ack_pending must be set to -1")
	zeroNegative(r, &c.MaxWaiting, "max_waiting")
	zeroNegative(r, &c.MaxRequestBatch, "max_batch")
	zeroNegative(r, &c.MaxRequestExpires, "max_expires")
	zeroNegative(r, &c.MaxRequestBytes, "max_bytes")
	zeroNegative(r, &c.IdleHeartbeat, "idle_heartbeat")
	zeroNegative(r, &c.InactiveThreshold, "inactive_threshold")
	zeroNegative(r, &c.PriorityTimeout, "priority_timeout")

	if c.AckPolicy == AckExplicit || c.AckPolicy == AckAll {
		c.AckWait = cmp.Or(c.AckWait, defaultAckWait)
	}
	if len(c.Backoff) > 0 {
		adjust(r, c.AckWait != c.Backoff[0], &c.AckWait, c.Backoff[0], "first backoff value has to equal batch AckWait")
	}
	// nats-server also applies the limit to a push consumer without acks, and then refuses that consumer.
	if c.AckPolicy != AckNone || !c.isPush() {
		adjust(r, c.MaxAckPending == 0 && stream.MaxAckPending > 0, &c.MaxAckPending, stream.MaxAckPending,
			"max_ack_pending must be set if it's configured in stream limits")
	}
	adjust(r, c.InactiveThreshold == 0 && stream.InactiveThreshold > 0, &c.InactiveThreshold, stream.InactiveThreshold,
		"inactive_threshold must be set if it's configured in stream limits")
	if c.AckPolicy != AckNone {
		c.MaxAckPending = cmp.Or(c.MaxAckPending, lowestLimit(defaultMaxAckPending, limits.Server.MaxAckPending, limits.Account.MaxAckPending))
	}
	if c.Durable == "" {
		c.InactiveThreshold = cmp.Or(c.InactiveThreshold, defaultInactiveThreshold)
	}
	if !c.isPush() {
		c.MaxWaiting = cmp.Or(c.MaxWaiting, defaultMaxWaiting)
		adjust(r, c.MaxRequestBatch == 0 && limits.Server.MaxRequestBatch > 0, &c.MaxRequestBatch, limits.Server.MaxRequestBatch,
			"max_request_batch must be set if it's JetStream limits are set")
	}
	if c.PriorityPolicy == PriorityPinnedClient {
		c.PriorityTimeout = cmp.Or(c.PriorityTimeout, defaultPriorityTimeout)
	}
	if c.AckPolicy == AckFlowControl && !r.pedantic {
		c.FlowControl, c.IdleHeartbeat = true, time.Second
	}
}

func (c *ConsumerConfig) checkAcks(r *rules) {
	r.refuse(len(c.Backoff) > 0 && slices.Min(c.Backoff) < 0, CodeBackoffNegative)
	r.refuse(c.AckWait < 0, CodeAckWaitNegative)
	if c.AckPolicy == AckFlowControl {
		r.refuse(!c.isPush(), CodeFlowAckPull)
		r.refuse(!c.FlowControl, CodeFlowAckWithoutFlowControl)
		r.refuse(c.MaxAckPending <= 0, CodeFlowAckMaxAckPending)
		r.refuse(c.AckWait != 0 || len(c.Backoff) > 0, CodeFlowAckWait)
		r.refuse(c.MaxDeliver > 0, CodeFlowAckMaxDeliver)
	}
	r.refuse(c.MaxDeliver > 0 && len(c.Backoff) > c.MaxDeliver, CodeBackoffTooLong)
	percent, err := c.parseSampling()
	r.refuse(err != nil, CodeSamplingInvalid, err)
	r.refuse(percent < 0, CodeSamplingInvalid, "must not be negative")
}

func (c *ConsumerConfig) parseSampling() (int, error) {
	return strconv.Atoi(strings.TrimSuffix(cmp.Or(c.SampleFrequency, "0"), "%"))
}

// SamplePercent returns the percentage of acknowledgements for which a metric is published.
func (c *ConsumerConfig) SamplePercent() int {
	percent, _ := c.parseSampling() // Prepare has checked it
	return percent
}

func (c *ConsumerConfig) checkPush(r *rules, stream *StreamConfig) {
	r.refuse(subjects.HasWildcard(c.DeliverSubject), CodeDeliverWildcards)
	r.refuse(!IsPattern(c.DeliverSubject), CodePushSubjectInvalid)
	// A heartbeat to the API would run as a request, without the permissions of any user.
	r.refuse(Overlap([]string{"$JS.API.>", "$JS.*.API.>"}, c.DeliverSubject), CodePushSubjectInvalid)
	r.refuse(Overlap(stream.Subjects, c.DeliverSubject), CodeDeliverCycle)
	r.refuse(c.MaxWaiting != 0, CodePushMaxWaiting)
	r.refuse(c.MaxAckPending > 0 && c.AckPolicy == AckNone, CodeMaxAckPendingWithoutAcks)
	r.refuse(c.IdleHeartbeat > 0 && c.IdleHeartbeat < minInterval, CodeHeartbeatTooShort)
	r.refuse(c.FlowControl && c.IdleHeartbeat == 0, CodeFlowControlWithoutHeartbeat)
	r.refuse(c.Direct && c.Durable != "", CodeDirectDurable)
}

func (c *ConsumerConfig) checkPull(r *rules, stream *StreamConfig, maxBatch int) {
	r.refuse(stream.Retention == RetentionWorkQueue && c.AckPolicy == AckNone, CodeWorkQueuePullAck)
	r.refuse(c.RateLimit > 0, CodePullRateLimit)
	r.refuse(c.IdleHeartbeat > 0, CodePullHeartbeat)
	r.refuse(c.FlowControl, CodePullFlowControl)
	r.refuse(c.MaxRequestExpires > 0 && c.MaxRequestExpires < time.Millisecond, CodeMaxExpiresTooShort)
	r.refuse(maxBatch > 0 && c.MaxRequestBatch > maxBatch, CodeMaxBatchTooLarge, maxBatch)
	r.refuse(c.Direct, CodeDirectPull)
}

func (c *ConsumerConfig) checkFilters(r *rules) {
	if r.refuseLong(len(c.FilterSubjects), "filter subjects") {
		return
	}
	r.refuse(c.FilterSubject != "" && len(c.FilterSubjects) > 0, CodeBothFilters)
	for _, filter := range c.Filters() {
		r.refuse(filter == "", CodeFilterEmpty)
		r.invalid(!IsPattern(filter), "invalid subject")
	}
	_, _, found := findConflict(c.FilterSubjects, nested)
	r.refuse(found, CodeFiltersOverlap)
}

func (c *ConsumerConfig) checkStart(r *rules) {
	refuse := func(broken bool, problem string) {
		if broken {
			policy := strings.ReplaceAll(c.DeliverPolicy.String(), "_", " ")
			r.refuse(true, CodeDeliverPolicyInvalid, "consumer delivery policy is deliver "+policy+", but optional "+problem)
		}
	}
	bySeq, byTime := c.DeliverPolicy == DeliverByStartSequence, c.DeliverPolicy == DeliverByStartTime
	refuse(bySeq && c.OptStartSeq == 0, "start sequence is not set")
	refuse(byTime && c.OptStartTime == nil, "start time is not set")
	refuse(byTime && c.OptStartSeq > 0, "start start sequence is also set") // sic
	refuse(!bySeq && c.OptStartSeq > 0, "start sequence is also set")
	refuse(!byTime && c.OptStartTime != nil, "start time is also set")
	refuse(c.DeliverPolicy == DeliverLastPerSubject && len(c.Filters()) == 0, "filter subject is not set")
}

func (c *ConsumerConfig) checkPriority(r *rules) {
	if c.PriorityPolicy == PriorityNone {
		r.refuse(len(c.PriorityGroups) > 0, CodePriorityGroupWithoutPolicy)
		r.refuse(c.PriorityTimeout > 0, CodePriorityTimeoutWithoutPolicy)
		return
	}
	r.refuse(c.isPush(), CodePushPriority)
	r.refuse(len(c.PriorityGroups) == 0, CodePriorityGroupMissing)
	for _, group := range c.PriorityGroups {
		r.refuse(group == "", CodePriorityGroupEmpty)
		r.refuse(!IsPriorityGroup(group), CodePriorityGroupInvalid)
	}
}

// IsPriorityGroup reports whether s is a valid name for a priority group.
func IsPriorityGroup(s string) bool {
	const allowed = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789/_=-"
	return s != "" && len(s) <= 16 && strings.Trim(s, allowed) == ""
}

// CheckWorkQueue returns an error unless c can share a work queue with its other consumers: each message must go
// to one consumer at most.
func (c *ConsumerConfig) CheckWorkQueue(others []*ConsumerConfig) *Error {
	if c.Direct || c.Sourcing {
		return nil
	}
	var r rules
	for _, other := range others {
		if !other.Direct && !other.Sourcing {
			r.refuse(len(c.Filters()) == 0, CodeWorkQueueUnfiltered)
			r.refuse(len(other.Filters()) == 0 || Overlap(c.Filters(), other.Filters()...), CodeWorkQueueOverlap)
		}
	}
	r.refuse(c.DeliverPolicy != DeliverAll, CodeWorkQueueDeliverAll)
	return r.err
}

// CheckUpdate returns an error if the prepared configuration c may not replace old.
func (c *ConsumerConfig) CheckUpdate(old *ConsumerConfig) *Error {
	var r rules
	fixed := func(changed bool, name string) {
		r.refuse(changed, CodeConsumerCreateFailed, name+" can not be updated")
	}
	fixed(c.DeliverPolicy != old.DeliverPolicy, "deliver policy")
	fixed(c.MemoryStorage != old.MemoryStorage, "storage type")
	fixed(c.OptStartSeq != old.OptStartSeq, "start sequence")
	fixed(c.OptStartTime != nil && old.OptStartTime != nil && !c.OptStartTime.Equal(*old.OptStartTime), "start time")
	fixed(c.AckPolicy != old.AckPolicy, "ack policy")
	fixed(c.ReplayPolicy != old.ReplayPolicy, "replay policy")
	fixed(c.IdleHeartbeat != old.IdleHeartbeat, "heart beats")
	fixed(c.FlowControl != old.FlowControl, "flow control")
	r.refuse(c.isPush() && !old.isPush(), CodeConsumerCreateFailed, "can not update pull consumer to push based")
	r.refuse(!c.isPush() && old.isPush(), CodeConsumerCreateFailed, "can not update push consumer to pull based")
	fixed(c.MaxWaiting != old.MaxWaiting, "max waiting")
	fixed(c.Direct != old.Direct, "direct")
	fixed(c.Sourcing != old.Sourcing, "sourcing")
	return r.err
}
