package mirror

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"encoding/json"
	"strings"
	"time"

	"shoal/node/pubsub"
	"shoal/streams"
	"shoal/streams/api"
)

const (
	heartbeatInterval = time.Second // the only one that the flow control ack policy allows
	silenceTimeout    = 10 * time.Second
)

func (f *Follower) apiSubject(call string) string {
	prefix := "$JS.API"
	if e := f.source.External; e != nil {
		prefix = cmp.Or(e.API, prefix)
	}
	return prefix + ".CONSUMER." + call + "." + f.source.Name
}

func (f *Follower) newDeliverSubject() string {
	if c := f.source.Consumer; c != nil {
		return c.DeliverSubject
	}
	prefix, kind := "$JS", ".S."
	if e := f.source.External; e != nil {
		prefix = cmp.Or(e.Deliver, prefix)
	}
	if f.isMirror {
		kind = ".M."
	}
	return prefix + kind + rand.Text()[:12]
}

// consumerName is the same after a restart, because a work queue or interest stream makes the consumer durable.
func (f *Follower) consumerName() string {
	id := hash(strings.Join([]string{f.host.Domain, f.stream.Account(), f.stream.Name(), f.label.key}, " "))
	if f.isMirror {
		return "JS_MIRROR_" + id
	}
	return "JS_SRC_" + id
}

// consumerRequest returns the request that starts deliveries after the current position, or at the ack floor of a
// configured consumer.
func (f *Follower) consumerRequest(deliverSubject string) (pubsub.Message, error) {
	s := f.source
	if s.Consumer != nil {
		return pubsub.Message{Subject: f.apiSubject("RESET") + "." + s.Consumer.Name}, nil
	}
	role := "_nats.src."
	if f.isMirror {
		role = "_nats.mirror."
	}
	c := api.ConsumerConfig{
		Name: f.consumerName(), DeliverSubject: deliverSubject, FilterSubject: s.FilterSubject,
		AckPolicy: api.AckNone, MaxDeliver: 1, FlowControl: true, Direct: true, Sourcing: !f.isLegacy,
		IdleHeartbeat: heartbeatInterval, InactiveThreshold: silenceTimeout,
		Metadata: map[string]string{role + "acc": f.stream.Account(), role + "stream": f.stream.Name()},
	}
	if f.isLegacy {
		c.Name += "-" + rand.Text()[:8]
	}
	switch position := f.position(); {
	case position > 0 || s.OptStartSeq > 0:
		c.DeliverPolicy, c.OptStartSeq = api.DeliverByStartSequence, max(position+1, s.OptStartSeq)
	case s.OptStartTime != nil:
		c.DeliverPolicy, c.OptStartTime = api.DeliverByStartTime, s.OptStartTime
	}
	for _, t := range s.SubjectTransforms {
		c.FilterSubjects = append(c.FilterSubjects, cmp.Or(t.Src, ">"))
	}
	subject := f.apiSubject("CREATE")
	if c.FilterSubject != "" {
		subject += "." + c.Name + "." + c.FilterSubject // an export may allow only this filter
	}
	body, err := json.Marshal(map[string]any{"stream_name": s.Name, "config": &c})
	return pubsub.Message{Subject: subject, Payload: body}, err
}

// connect asks the origin to deliver to a subject.
func (f *Follower) connect(ctx context.Context, deliverSubject string) *api.Error {
	request, err := f.consumerRequest(deliverSubject)
	if err != nil {
		return f.failure(err)
	}
	known := f.identity()
	if !f.isMirror {
		request.Header = api.AppendHeader(nil, HeaderIdentity, known)
	}
	ctx, cancel := context.WithTimeout(ctx, silenceTimeout)
	defer cancel()
	m, err := f.host.Client.Request(ctx, request)
	if err != nil {
		return f.failure("no response on " + request.Subject)
	}
	var response struct {
		api.ConsumerInfo
		Error *api.Error `json:"error"`
	}
	if err := json.Unmarshal(m.Payload, &response); err != nil || response.Error == nil && response.Config == nil {
		return f.failure("invalid response to the request for a consumer")
	}
	switch refusal := response.Error; {
	case refusal == nil:
	case refusal.Code == api.CodeInvalidJSON && !f.isLegacy:
		f.isLegacy = true
		defer func() { f.isLegacy = false }() // the origin may be upgraded
		return f.connect(ctx, deliverSubject)
	case refusal.Code == api.CodeStreamIdentityMismatch && known != "":
		f.host.Log.Info("The origin of a stream was replaced; copying starts at its beginning")
		for _, name := range []string{f.label.key, f.identityKey()} {
			if err := f.setOrigin(name, 0); err != nil {
				return err
			}
		}
		return f.connect(ctx, deliverSubject)
	default:
		return refusal
	}
	return f.adopt(&response.ConsumerInfo, api.Header(m.Header, HeaderIdentity))
}

// adopt checks the consumer that the origin has started, and records what it says about the origin.
func (f *Follower) adopt(info *api.ConsumerInfo, identity []byte) *api.Error {
	if f.source.Consumer != nil && info.Config.AckPolicy != api.AckFlowControl {
		if f.isMirror {
			return api.CodeMirrorConsumerAckPolicy.Err()
		}
		return api.CodeSourceConsumerAckPolicy.Err()
	}
	position := f.position()
	f.consumer = info.Name
	f.withProgress(func(p *progress) { *p = progress{seq: position, lag: info.NumPending, contact: time.Now()} })
	switch {
	case f.isMirror && info.Delivered.Consumer == 0 && info.Delivered.Stream > position:
		return streams.Wait(func(done func(streams.Result)) { f.stream.SkipTo(info.Delivered.Stream, done) }).Err
	case !f.isMirror && len(identity) == hashSize && f.identity() == "":
		return f.setOrigin(f.identityKey(), binary.BigEndian.Uint64(identity))
	}
	return nil
}

// identityKey names a second position, whose eight bytes are the identity of the origin.
func (f *Follower) identityKey() string { return "." + f.label.key }

// identity returns the identity of the stream that the position refers to, or "" if it is unknown.
func (f *Follower) identity() string {
	if n := f.stream.Origin(f.identityKey()); n != 0 {
		return string(binary.BigEndian.AppendUint64(nil, n))
	}
	return ""
}
