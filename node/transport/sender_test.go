package transport

import (
	"bytes"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// sendBatch sends one batch of messages to all receivers.
func sendBatch(s *Sender, to []*Conn, messages ...string) {
	var b Buffer
	defer b.Reset(s.From.engine)
	for _, m := range messages {
		b.AddMessage(s.From.engine, nil, []byte(m), len(m))
	}
	s.Stamp(time.Now().UnixNano())
	s.Begin(len(to))
	for _, c := range to {
		s.Send(c, &b)
	}
	s.Flush()
	s.Finish(len(b.Data), 0)
}

func newSender(t *testing.T, e *Engine, l Limits) *Sender {
	return &Sender{From: openOn(t, e, ToWriter(io.Discard), l)}
}

func TestSenderKeepsOrder(t *testing.T) {
	onEachNetwork(t, func(t *testing.T, pair pairFunc) {
		e := newEngine(t, Options{WideFanOut: 2})
		a, peerA := pair(t)
		b, peerB := pair(t)
		s, to := newSender(t, e, Limits{}), []*Conn{openOn(t, e, a, Limits{}), openOn(t, e, b, Limits{})}
		for range 100 {
			sendBatch(s, to, "wide")
			sendBatch(s, to[:1], "narrow")
		}
		wantBytes(t, peerA, bytes.Repeat([]byte("widenarrow"), 100))
		wantBytes(t, peerB, bytes.Repeat([]byte("wide"), 100))
	})
}

func TestSenderStalls(t *testing.T) {
	for _, tt := range []struct {
		name     string
		from, to Limits
		stalls   uint64
	}{
		{"not congested", Limits{}, Limits{MaxPending: 2000}, 0},
		{"congested", Limits{}, Limits{MaxPending: 1000}, 1},
		{"Patient sender", Limits{Patient: true}, Limits{MaxPending: 1000}, 0},
		{"NoStall", Limits{}, Limits{MaxPending: 1000, NoStall: true}, 0},
		{"DropAbove", Limits{}, Limits{MaxPending: 1000, DropAbove: 1000}, 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			e := newEngine(t, Options{})
			for kind, to := range map[string]*Conn{"socket": openBlocked(t, e, tt.to), "sink": openOn(t, e, ToSink(new(batchSink)), tt.to)} {
				s, start := newSender(t, e, tt.from), time.Now()
				sendBatch(s, []*Conn{to}, strings.Repeat("x", 900))
				if stalls, pause := s.From.State().Stalls, time.Since(start); stalls != tt.stalls || (pause > 0) != (stalls > 0) {
					t.Errorf("%s, %s: %d stalls in %v", tt.name, kind, stalls, pause)
				}
			}
		})
	}
}
