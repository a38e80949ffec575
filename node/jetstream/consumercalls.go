package jetstream

import (
	"cmp"
	"crypto/rand"
	"maps"
	"slices"
	"time"

	"shoal/node/jetstream/consumer"
	"shoal/streams"
	"shoal/streams/api"
)

const durableCreate = "CONSUMER.DURABLE.CREATE"

// consumer returns the consumer that the subject names, and its stream.
func (r *request) consumer() (*stream, *consumer.Consumer, *api.Error) {
	st, err := r.stream()
	if err != nil {
		return nil, nil, err
	}
	c := st.consumer(r.args[1])
	if st.consumers.unreadable[r.args[1]] {
		return nil, nil, api.CodeUnavailable.Err()
	}
	if c == nil {
		return nil, nil, api.CodeConsumerNotFound.Err()
	}
	return st, c, nil
}

func createConsumer(r *request) (any, *api.Error) {
	var body api.ConsumerRequest
	if err := r.decode(&body); err != nil {
		return nil, err
	}
	if err := body.CheckSubject(r.args, r.call.name == durableCreate); err != nil {
		return nil, err
	}
	st, err := r.stream()
	if err != nil {
		return nil, err
	}
	config := body.Config
	st.adaptSourcing(config)
	if err := config.Prepare(st.Config(), r.account.configLimits(), body.Pedantic); err != nil {
		return nil, err
	}
	if c := st.consumer(config.Name); c != nil {
		if isDurableSourcing(config) && isDurableSourcing(c.Config()) {
			return nil, c.Reattach(config, func(info *api.ConsumerInfo) { r.respond(info, nil) })
		}
		if err := st.updateConsumer(c, config, body.Action); err != nil {
			return nil, err
		}
		return c.Info(), nil
	}
	if st.consumers.unreadable[config.Name] {
		return nil, api.CodeUnavailable.Err()
	}
	if body.Action == api.ActionUpdate {
		return nil, api.CodeConsumerDoesNotExist.Err()
	}
	c, err := st.newConsumer(config)
	if err != nil {
		return nil, err
	}
	r.respond(c.Info(), nil) // before the first delivery, because clients count down from num_pending
	c.Start()
	return nil, nil
}

// adaptSourcing completes the request of a mirror or source. If delivery removes messages, it gets a durable consumer
// that waits until they are stored there. Otherwise it gets a new consumer each time.
func (st *stream) adaptSourcing(c *api.ConsumerConfig) {
	switch {
	case !c.Sourcing || !c.Direct || c.Name == "" || c.Durable != "":
	case st.Config().Retention == api.RetentionLimits:
		c.Name += "-" + rand.Text()[:8]
	default:
		c.Durable, c.Direct, c.AckPolicy = c.Name, false, api.AckFlowControl
		c.AckWait, c.MaxDeliver, c.InactiveThreshold = 0, 0, 0
	}
}

func isDurableSourcing(c *api.ConsumerConfig) bool {
	return c.Sourcing && c.Durable != "" && c.AckPolicy == api.AckFlowControl
}

func (st *stream) newConsumer(config *api.ConsumerConfig) (*consumer.Consumer, *api.Error) {
	if limit := st.account.configLimits().MaxConsumers(st.Config()); limit > 0 && st.consumers.isFull(limit, config.Direct) {
		return nil, api.CodeMaxConsumers.Err()
	}
	name := config.Name
	for name == "" || st.consumer(name) != nil {
		name = rand.Text()[:8]
	}
	if err := st.checkWorkQueue(config); err != nil {
		return nil, err
	}
	position, err := consumer.StartPosition(st.Stream, config)
	if err != nil {
		return nil, api.CodeConsumerCreateFailed.Err(err)
	}
	return st.addConsumer(streams.Consumer{Name: name, Config: config, Created: time.Now(), Position: position})
}

func (st *stream) updateConsumer(c *consumer.Consumer, config *api.ConsumerConfig, action api.Action) *api.Error {
	old := c.Config()
	config.PauseUntil = old.PauseUntil // only CONSUMER.PAUSE changes it
	config.SetRequiredLevel()
	switch {
	case config.Equal(old):
		return nil
	case action == api.ActionCreate:
		return api.CodeConsumerExists.Err()
	}
	if err := cmp.Or(st.checkWorkQueue(config), config.CheckUpdate(old)); err != nil {
		return err
	}
	return c.Update(config)
}

func (st *stream) checkWorkQueue(config *api.ConsumerConfig) *api.Error {
	if st.Config().Retention != api.RetentionWorkQueue {
		return nil
	}
	others := st.consumerConfigs()
	delete(others, config.Name)
	return config.CheckWorkQueue(slices.Collect(maps.Values(others)))
}

func consumerInfo(r *request) (any, *api.Error) {
	if !r.isEmpty() {
		return nil, api.CodeRequestNotEmpty.Err()
	}
	_, c, err := r.consumer()
	if err != nil {
		return nil, err
	}
	return c.Info(), nil
}

func deleteConsumer(r *request) (any, *api.Error) {
	if !r.isEmpty() {
		return nil, api.CodeRequestNotEmpty.Err()
	}
	st, c, err := r.consumer()
	if err != nil {
		return nil, err
	}
	return success{true}, st.removeConsumer(c)
}

type consumerPage struct {
	api.Page
	Consumers []any `json:"consumers"`
}

func consumerNames(r *request) (any, *api.Error) {
	return r.pageConsumers(maxNames, func(c *consumer.Consumer) any { return c.Name() })
}

func listConsumers(r *request) (any, *api.Error) {
	return r.pageConsumers(maxInfos, func(c *consumer.Consumer) any {
		info := c.Info()
		info.Config = c.Config() // as in nats-server, a list does not name the server's version
		return info
	})
}

func (r *request) pageConsumers(limit int, describe func(*consumer.Consumer) any) (any, *api.Error) {
	var body api.ListRequest
	if err := r.decodeOptional(&body); err != nil {
		return nil, err
	}
	st, err := r.stream()
	if err != nil {
		return nil, err
	}
	list, p := page(st.consumerList(), body.Offset, limit)
	result := consumerPage{p, make([]any, len(list))}
	for i, c := range list {
		result.Consumers[i] = describe(c)
	}
	return result, nil
}

type pauseState struct {
	Paused    bool          `json:"paused"`
	Until     time.Time     `json:"pause_until"`
	Remaining time.Duration `json:"pause_remaining,omitempty"`
}

func pauseConsumer(r *request) (any, *api.Error) {
	var body struct {
		Until time.Time `json:"pause_until"`
	}
	if err := r.decodeOptional(&body); err != nil {
		return nil, err
	}
	_, c, err := r.consumer()
	if err != nil {
		return nil, err
	}
	if err := api.CheckTime("pause_until", &body.Until); err != nil {
		return nil, err
	}
	config, until := *c.Config(), body.Until.UTC()
	if config.PauseUntil = nil; !until.IsZero() {
		config.PauseUntil = &until
	}
	config.SetRequiredLevel()
	remaining := max(time.Until(until), 0)
	return pauseState{remaining > 0, until, remaining}, c.Update(&config)
}

type resetState struct {
	*api.ConsumerInfo
	Seq uint64 `json:"reset_seq"`
}

func resetConsumer(r *request) (any, *api.Error) {
	var body struct {
		Seq uint64 `json:"seq"`
	}
	if err := r.decode(&body); err != nil {
		return nil, err
	}
	st, c, err := r.consumer()
	if err != nil {
		return nil, err
	}
	switch config := c.Config(); {
	case body.Seq == 0 || config.DeliverPolicy == api.DeliverAll:
	case config.DeliverPolicy == api.DeliverByStartSequence:
		if body.Seq < config.OptStartSeq {
			return nil, api.CodeResetInvalid.Err("below start seq")
		}
	case config.DeliverPolicy == api.DeliverByStartTime:
		if m, err := st.Next(body.Seq, config.Filters()...); err == nil && time.Unix(0, m.Time).Before(*config.OptStartTime) {
			return nil, api.CodeResetInvalid.Err("below start time")
		}
	default:
		return nil, api.CodeResetInvalid.Err("not allowed")
	}
	return nil, c.Reset(body.Seq, func(info *api.ConsumerInfo) { r.respond(resetState{info, info.Delivered.Stream + 1}, nil) })
}

func unpinConsumer(r *request) (any, *api.Error) {
	var body struct {
		Group string `json:"group"`
	}
	switch err := r.decode(&body); {
	case err != nil:
		return nil, err
	case body.Group == "":
		return nil, api.CodeInvalidJSON.Err("consumer group not specified")
	case !api.IsPriorityGroup(body.Group):
		return nil, api.CodePriorityGroupInvalid.Err()
	}
	_, c, err := r.consumer()
	if err != nil {
		return nil, err
	}
	if !slices.Contains(c.Config().PriorityGroups, body.Group) {
		return nil, api.CodePriorityGroupUnknown.Err()
	}
	c.Unpin(body.Group)
	return struct{}{}, nil
}
