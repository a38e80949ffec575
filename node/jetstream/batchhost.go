package jetstream

import (
	"shoal/node/pubsub"
	"shoal/streams"
	"shoal/streams/api"
)

// batchHost implements [fastbatch.Host].
type batchHost struct{ *account }

func (h batchHost) Limits() *api.ServerLimits     { return &h.service.options().Limits }
func (h batchHost) IsStopping() bool              { return h.service.running.Err() != nil }
func (h batchHost) TakeSlot(limit int) bool       { return h.service.fastBatches.take(h.account, limit) }
func (h batchHost) ReleaseSlot()                  { h.service.fastBatches.release(h.account) }
func (h batchHost) Withholds(err *api.Error) bool { return h.mustWithhold(err) }

func (h batchHost) PubAck(r *streams.Result) []byte {
	return appendPubAck(nil, h.service.options().Domain, r)
}

func (h batchHost) Send(subject string, payload []byte) {
	h.service.send(h.acks, pubsub.Message{Subject: subject, Payload: payload})
}

func (h batchHost) TimedOut(st *streams.Stream, id string) {
	h.service.adviseBatchAbandoned(st, id, "timeout")
}
