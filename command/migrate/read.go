package migrate

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"iter"
	"sync"

	"github.com/nats-io/nats.go"

	"shoal/streams/api"
	"shoal/streams/backup"
	"shoal/streams/state"
)

// Limits of the requests for single messages that are in flight.
const (
	maxGets     = 64
	maxGetBytes = 8 << 20
)

// snapshot yields the entries of a snapshot until it ends or fails. A failure is not reported, because each
// caller has a slower way that also works with older servers, whose snapshots have another format.
func (s server) snapshot(withConsumers bool) iter.Seq[backup.Entry] {
	return func(yield func(backup.Entry) bool) {
		in, err := s.download(withConsumers, nil)
		if err != nil {
			return
		}
		defer in.sub.Unsubscribe()
		for archive := backup.NewReader(in); ; {
			if e, err := archive.Next(); err != nil || !yield(e) {
				return
			}
		}
	}
}

// download reads the chunks of a snapshot.
type download struct {
	server
	sub    *nats.Subscription
	unread []byte
}

// download starts a snapshot and decodes the response into head, which may be nil. The caller ends the subscription.
func (s server) download(withConsumers bool, head any) (*download, error) {
	sub, err := s.conn.SubscribeSync(s.conn.NewInbox())
	if err != nil {
		return nil, err
	}
	if err := s.call("STREAM.SNAPSHOT", api.SnapshotRequest{DeliverSubject: sub.Subject, NoConsumers: !withConsumers}, head); err != nil {
		sub.Unsubscribe()
		return nil, err
	}
	return &download{server: s, sub: sub}, nil
}

func (d *download) Read(b []byte) (int, error) {
	if len(d.unread) == 0 {
		ctx, cancel := context.WithTimeout(d.ctx, cmp.Or(d.timeout, requestTimeout))
		defer cancel()
		m, err := d.sub.NextMsgWithContext(ctx)
		if err == nil && m.Reply != "" {
			err = m.Respond(nil)
		}
		if err != nil {
			return 0, err
		}
		if d.unread = m.Data; len(m.Data) == 0 {
			if status := m.Header.Get("Status"); status != "" && status != "204" {
				return 0, fmt.Errorf("%s: the snapshot ended with %q", d.role, status+" "+m.Header.Get("Description"))
			}
			return 0, io.EOF
		}
	}
	n := copy(b, d.unread)
	d.unread = d.unread[n:]
	return n, nil
}

// readAll passes the messages up to the sequence last to use, in order.
func (s server) readAll(last uint64, use func(state.Msg) error) error {
	next := uint64(1)
	for e := range s.snapshot(false) {
		if e.Msg.Seq > last {
			return nil
		}
		if e.Msg.Seq > 0 {
			if err := use(e.Msg); err != nil {
				return err
			}
			next = e.Msg.Seq + 1
		}
	}
	return s.readRange(next, last, use)
}

// readRange passes the messages from next to last to use, in order. It asks for a window of sequences at once.
// The last request of a window skips any gap.
func (s server) readRange(next, last uint64, use func(state.Msg) error) error {
	for window, largest := 1, 1; next <= last; {
		results := make([]struct {
			Message api.StoredMsg
			err     error
		}, min(uint64(window), last-next+1))
		var requests sync.WaitGroup
		for i := range results {
			body := map[string]any{"seq": next + uint64(i)}
			if i == len(results)-1 {
				body["next_by_subj"] = ">"
			}
			requests.Go(func() { results[i].err = s.call("STREAM.MSG.GET", body, &results[i]) })
		}
		requests.Wait()
		found := 0
		for i, r := range results {
			m, isMissing := &r.Message, hasCode(r.err, api.CodeNoMessage)
			switch {
			case isMissing && i < len(results)-1:
				continue
			case isMissing || m.Seq > last:
				return nil
			case r.err != nil:
				return r.err
			case m.Seq < next:
				return fmt.Errorf("%s: message %d is out of order", s.role, m.Seq)
			}
			if err := use(state.Msg{Subject: m.Subject, Seq: m.Seq, Time: m.Time.UnixNano(), Header: m.Header, Payload: m.Data}); err != nil {
				return err
			}
			next, found, largest = m.Seq+1, found+1, max(largest, len(m.Data))
		}
		window = max(1, min(2*found, maxGets, maxGetBytes/largest))
	}
	return nil
}
