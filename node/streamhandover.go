package node

import (
	"context"
	"errors"

	"shoal/node/jetstream/suspension"
)

// suspend stops the streams of the old process, and describes them. resume or release follows.
func (h *streamHost) suspend(ctx context.Context, send func([]byte) error) (draft []byte, err error) {
	if h != nil {
		h.suspension, draft, err = h.JetStream().Suspend(ctx, send)
	}
	return draft, err
}

// held returns the messages that have arrived for the streams since suspend.
func (h *streamHost) held() []byte {
	if h == nil || h.suspension == nil {
		return nil
	}
	return h.suspension.Held()
}

// resume serves the streams again after an upgrade has failed.
func (h *streamHost) resume() { h.endSuspension(errors.New("the upgrade has failed")) }

func (h *streamHost) endSuspension(reason error) {
	if h != nil && h.suspension != nil {
		h.suspension.End(reason)
		h.suspension = nil
	}
}

// release leaves the streams to the other process. It does not wait for the store to close. A stopped service takes
// the place of the old one, because a relay may live for a day and must not keep the memory streams.
func (h *streamHost) release() {
	if h == nil {
		return
	}
	if h.endSuspension(suspension.ErrReleased); h.heir != nil {
		h.JetStream().Abandon()
	}
	h.service.Store(h.JetStream().Stopped())
	if h.isClustered() {
		h.links.Attach(nil)
	}
}

// addMemory takes what suspend has sent ahead.
func (h *streamHost) addMemory(part []byte) error {
	if h == nil {
		return h.prepare(part)
	}
	return h.JetStream().AddMemory(part)
}

// prepare subscribes in the new process as the streams of the old one have.
func (h *streamHost) prepare(draft []byte) (err error) {
	switch {
	case len(draft) == 0:
	case h == nil:
		err = errors.New("jetstream: it cannot be switched off in an upgrade; restart the server")
	default:
		h.heir, err = h.JetStream().Prepare(draft)
	}
	return err
}

// inherit takes the result of held.
func (h *streamHost) inherit(held []byte) error {
	if h == nil || h.heir == nil {
		return nil
	}
	return h.heir.Inherit(held)
}
