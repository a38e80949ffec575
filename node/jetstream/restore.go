package jetstream

import (
	"context"
	"crypto/rand"
	"time"

	"shoal/node/jetstream/chunks"
	"shoal/node/pubsub"
	"shoal/streams/api"
	"shoal/streams/backup"
)

// maxRestores limits the restores of all accounts. Each has up to about 16 MiB of buffers, besides a large entry.
const maxRestores = 64

// restoreRequest returns the body, with a prepared configuration.
func (r *request) restoreRequest() (*api.Snapshot, *api.Error) {
	if r.isEmpty() {
		return nil, api.CodeBadRequest.Err()
	}
	var body api.Snapshot
	if err := r.decode(&body); err != nil {
		return nil, err
	}
	if body.Config.Name != r.args[0] {
		return nil, api.CodeStreamNameMismatch.Err()
	}
	return &body, r.account.prepareStream(&body.Config, false)
}

func restoreStream(r *request) (any, *api.Error) {
	body, err := r.restoreRequest()
	if err != nil {
		return nil, err
	}
	a, config := r.account, &body.Config
	if a.service.engine.Stream(a.name, config.Name) != nil {
		return nil, api.CodeRestoreNameInUse.Err()
	}
	if err := a.checkSpace(config.Storage, max(config.MaxBytes, int64(body.State.Bytes))); err != nil {
		return nil, err
	}
	st, err := a.addStream(config.ForRestore(), time.Time{})
	if err != nil {
		return nil, err
	}
	return nil, st.startRestore(r, config)
}

// startRestore fills a new stream in the background, or else deletes it.
func (st *stream) startRestore(r *request, config *api.StreamConfig) *api.Error {
	a, err := st.account, api.CodeTooManyRequests.Err()
	if restores := &a.service.restores; restores.take(a, maxRestores) {
		st.isFilling.Store(true)
		err = a.startTransfer(func(ctx context.Context, local *pubsub.Local) {
			defer restores.release(a)
			st.restore(ctx, local, r, config)
		})
		if err == nil {
			return nil
		}
		restores.release(a)
	}
	st.abandonRestore(err)
	return err
}

// restore answers the request and receives the archive. Clients see the stream only when it is complete.
func (st *stream) restore(ctx context.Context, local *pubsub.Local, r *request, config *api.StreamConfig) {
	start, subject := time.Now().UTC(), "$JS.SNAPSHOT.RESTORE."+st.Name()+"."+rand.Text()
	in := chunks.NewReceiver(ctx, local)
	if _, err := local.Subscribe(pubsub.LocalSubscription{Subject: subject, Handle: in.Take}); err != nil {
		st.abandonRestore(err)
		r.respond(nil, api.CodeRestoreSubscribeFailed.Err(subject, err))
		return
	}
	st.account.service.mode.awaitInterest(st.Account())
	r.respond(api.RestoreResponse{DeliverSubject: subject}, nil)
	r.adviseTransfer("RESTORE_CREATE", "restore_create", map[string]any{})

	var info *api.StreamInfo
	var failure *api.Error
	err := st.fill(ctx, backup.NewReader(in), config)
	if err == nil {
		info, err = st.completeRestore(config)
	}
	if err != nil {
		st.abandonRestore(err)
		failure = api.CodeRestoreFailed.Err(err)
	}
	if in.Reply() != "" {
		st.account.service.send(local, pubsub.Message{Subject: in.Reply(), Payload: (&call{response: "stream_create"}).encode(info, failure)})
	}
	r.adviseTransfer("RESTORE_COMPLETE", "restore_complete", map[string]any{"start": start, "end": time.Now().UTC(), "bytes": in.Size()})
}

// completeRestore gives the stream its real configuration and starts it, in its lane.
func (st *stream) completeRestore(config *api.StreamConfig) (info *api.StreamInfo, _ error) {
	complete := func() *api.Error {
		mode := st.account.service.mode
		err := mode.storeConfig(st, config)
		if err == nil {
			mode.start(st)
			info = st.infoWithLeader()
		}
		return err
	}
	if err := st.account.lanes.call(st.Name(), complete); err != nil {
		return nil, err
	}
	return info, nil
}

// abandonRestore deletes a stream that clients have never seen. If that fails, the next start tries again.
func (st *stream) abandonRestore(reason error) {
	log := st.account.service.log.With("account", st.Account(), "stream", st.Name())
	log.Warn("The restore of a stream did not finish; the partial copy is deleted", "error", reason)
	defer st.isFilling.Store(false)
	if err := st.account.service.mode.remove(st); err != nil {
		log.Error("Cannot delete the partial copy of a stream", "error", err)
	}
}
