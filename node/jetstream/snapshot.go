package jetstream

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"shoal/node/jetstream/chunks"
	"shoal/node/jetstream/intake"
	"shoal/node/pubsub"
	"shoal/streams"
	"shoal/streams/api"
	"shoal/streams/backup"
)

func snapshotStream(r *request) (any, *api.Error) {
	if r.isEmpty() {
		return nil, api.CodeBadRequest.Err()
	}
	var body api.SnapshotRequest
	st, err := r.stream()
	if err := cmp.Or(err, r.decode(&body)); err != nil {
		return nil, err
	}
	if !api.IsLiteral(body.DeliverSubject) || intake.IsAPISubject([]byte(body.DeliverSubject)) {
		return nil, api.CodeDeliverSubjectInvalid.Err()
	}
	// The positions come before the state, so that no consumer is ahead of the last message.
	var consumers []streams.Consumer
	switch {
	case body.NoConsumers:
	case r.isLeaderless():
		consumers = st.storedConsumers()
	default:
		for _, c := range st.consumerList() {
			consumers = append(consumers, c.Stored())
		}
	}
	streams.Wait(st.Barrier) // removes the acknowledged messages of a work queue
	head := api.Snapshot{Config: *st.Config(), State: st.State()}
	head.State.Consumers = len(consumers)
	return nil, r.account.startTransfer(func(ctx context.Context, local *pubsub.Local) {
		start := time.Now().UTC()
		r.respond(&head, nil)
		r.adviseTransfer("SNAPSHOT_CREATE", "snapshot_create", map[string]any{"state": head.State})
		out := chunks.NewSender(ctx, local, body.DeliverSubject)
		err := out.Open(r.account.service.broker, st.Stream, &body)
		if err == nil {
			err = st.writeArchive(backup.NewWriter(out), &head.State, consumers)
		}
		r.account.service.send(local, out.LastMessages(err)...)
		r.adviseTransfer("SNAPSHOT_COMPLETE", "snapshot_complete", map[string]any{"start": start, "end": time.Now().UTC()})
	})
}

// writeArchive writes the messages up to the state's last sequence, except those that are removed meanwhile.
func (st *stream) writeArchive(w *backup.Writer, state *api.StreamState, consumers []streams.Consumer) error {
	err := w.Write(backup.Entry{State: state})
	for i := 0; i < len(consumers) && err == nil; i++ {
		// nats-server discards a position whose ack floor lies before the start of the stream.
		p := &consumers[i].Position
		p.AckFloor.Stream = max(p.AckFloor.Stream, min(max(state.FirstSeq, 1)-1, p.Delivered.Stream))
		p.Pending = slices.DeleteFunc(p.Pending, func(m streams.Pending) bool { return m.Seq < state.FirstSeq })
		err = w.Write(backup.Entry{Consumer: &consumers[i]})
	}
	var batch streams.Batch
	for next := state.FirstSeq; next <= state.LastSeq && err == nil; {
		if err = st.Read(&batch, nil, next, 1024, 1<<20); len(batch.Msgs) == 0 {
			break
		}
		for _, m := range batch.Msgs {
			if next = m.Seq + 1; m.Seq <= state.LastSeq && err == nil {
				err = w.Write(backup.Entry{Msg: m})
			}
		}
	}
	if err != nil {
		return err
	}
	streams.Wait(st.Barrier) // a deleted stream reads as empty a moment before the engine forgets it
	if !st.isCurrent() {
		return errors.New("the stream was deleted or has another leader")
	}
	return w.Close()
}
