package transport

import (
	"crypto/rand"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coder/websocket"
)

func randomBytes(n int) []byte {
	b := make([]byte, n)
	rand.Read(b)
	return b
}

// move detaches c and restores it on a new engine.
func move(t *testing.T, c *Conn) (*Conn, State) {
	t.Helper()
	check(t, c.CanDetach())
	c.End(&Ending{Reason: ReasonDraining})
	nc, s, err := c.Detach()
	check(t, err)
	wantNoMemory(t, c.engine)
	c.SendLine([]byte("late")) // none of these four may reach the socket
	c.Wake()
	c.Cut(&Ending{Reason: ReasonKicked})
	c.Close([]byte("late"), nil)

	next := new(Conn)
	check(t, next.Restore(newEngine(t, Options{}), nc, s, noOwner{}, c.limits))
	t.Cleanup(func() { next.Cut(&Ending{Reason: ReasonKicked}) })
	got := next.State()
	got.Unread, got.Unsent, got.Pending = next.Unread(), s.Unsent, s.Pending
	if !reflect.DeepEqual(got, s) {
		t.Errorf("restored %.40v, want %.40v", got, s)
	}
	return next, s
}

func TestDetachBlockedWriter(t *testing.T) {
	onEachNetwork(t, func(t *testing.T, pair pairFunc) {
		const step = maxDrainWrite + 12345
		data := randomBytes(16 << 20)
		for _, size := range []int{1000, 100_000, len(data)} {
			ours, theirs := pair(t)
			c := open(t, ours)
			for part := range slices.Chunk(data, size) {
				send(c, part)
			}
			for part := range slices.Chunk(data[:3*step], step) {
				wantBytes(t, theirs, part)
				var s State
				if c, s = move(t, c); len(s.Unsent) == 0 {
					t.Error("the socket was not full")
				}
			}
			c.SendLine([]byte("end"))
			wantBytes(t, theirs, slices.Concat(data[3*step:], []byte("end")))
		}
	})
}

// TestDetachDuringTraffic moves an echo server after every read. Other goroutines write its batches.
func TestDetachDuringTraffic(t *testing.T) {
	onEachNetwork(t, func(t *testing.T, pair pairFunc) {
		for _, secure := range []bool{false, true} {
			ours, theirs := pair(t)
			c, data := open(t, ours), randomBytes(1<<20)
			c.SetRemoteAddr("192.0.2.1:7")
			c.stalls.Store(3)
			if secure {
				theirs = startTLS(t, c, theirs)
			}
			var peer sync.WaitGroup
			peer.Go(func() { theirs.Write(data) })
			peer.Go(func() { wantBytes(t, theirs, data) })
			for left := len(data); left > 0; c, _ = move(t, c) {
				n := left
				if len(c.Unread()) < left {
					check(t, c.Fill(0))
					n = len(c.Unread()) * 3 / 4
				}
				var b Buffer
				b.AddMessage(c.engine, nil, c.Unread()[:n], n)
				s := Sender{From: c}
				s.Stamp(time.Now().UnixNano())
				s.Begin(c.engine.wideFanOut)
				s.Send(c, &b)
				s.Flush()
				b.Reset(c.engine)
				c.Advance(n)
				left -= n
			}
			peer.Wait()
			if s := c.State(); s.OutBytes != uint64(len(data)) || (s.TLSVersion != 0) != secure {
				t.Errorf("final state: %+v", s)
			}
		}
	})
}

func TestDetachWaitsForTLSWriter(t *testing.T) {
	for _, peerReads := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			ours, theirs := memoryPair(t)
			c, data := open(t, ours), randomBytes(3<<20)
			theirs = startTLS(t, c, theirs)
			for part := range slices.Chunk(data, 100_000) {
				send(c, part)
			}
			synctest.Wait()
			if !peerReads {
				if _, _, err := c.Detach(); err == nil {
					t.Error("detached in the middle of a TLS write")
				}
				return
			}
			done := make(chan struct{})
			time.AfterFunc(time.Second, func() { wantBytes(t, theirs, data); close(done) })
			if _, s := move(t, c); len(s.Unsent) == 0 {
				t.Error("Detach waited for the whole backlog")
			}
			<-done
		})
	}
}

func TestDetachRefused(t *testing.T) {
	refused := func(c *Conn, want error) {
		t.Helper()
		before := c.CanDetach()
		if nc, _, err := c.Detach(); nc != nil || !errors.Is(err, want) || !errors.Is(before, want) {
			t.Errorf("CanDetach: %v, Detach: %v, want %v", before, err, want)
		}
		if err := c.sock.nc.SetDeadline(time.Time{}); err == nil {
			t.Error("the socket is still open")
		}
	}
	a, b := memoryPair(t)
	cut, compressed := open(t, a), open(t, b)
	cut.Cut(&Ending{Reason: ReasonKicked})
	refused(cut, net.ErrClosed)
	check(t, compressed.Compress(nil))
	refused(compressed, errors.ErrUnsupported)

	accepted := make(chan net.Conn, 1)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		nc, _, _ := AcceptWebSocket(w, r, false) // Dial reports a failure
		accepted <- nc
	}))
	defer server.Close()
	ws, _, err := websocket.Dial(t.Context(), server.URL, nil)
	check(t, err)
	defer ws.CloseNow()
	refused(open(t, <-accepted), errors.ErrUnsupported)
}

func TestRestoreValidates(t *testing.T) {
	valid := State{ID: 1, Start: time.Now(), RemoteAddr: "192.0.2.1:7", TLSVersion: tls.VersionTLS13, TLSCipher: tls.TLS_AES_128_GCM_SHA256}
	e, c := newEngine(t, Options{}), new(Conn)
	nc, _ := memoryPair(t)
	for want, damage := range map[string]func(*State){
		"ID":             func(s *State) { s.ID = 0 },
		"Start":          func(s *State) { s.Start = time.Time{} },
		"RemoteAddr":     func(s *State) { s.RemoteAddr = "" },
		"LastInput":      func(s *State) { s.LastInput = -1 },
		"LastSent":       func(s *State) { s.LastSent = -1 },
		"Pending is -1":  func(s *State) { s.Pending = -1 },
		"Pending is 1":   func(s *State) { s.Pending = 1 },
		"Unsent has 1":   func(s *State) { s.Unsent = []byte("x") },
		"TLSVersion 0x7": func(s *State) { s.TLSVersion = 7 },
		"TLSVersion is":  func(s *State) { s.TLSVersion = 0 },
		"TLSCipher":      func(s *State) { s.TLSCipher = 0 },
	} {
		s := valid
		damage(&s)
		if err := c.Restore(e, nc, s, noOwner{}, newLimits(Limits{})); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
		if !reflect.ValueOf(c).Elem().IsZero() {
			t.Fatalf("%s: the connection was changed", want)
		}
	}
	check(t, c.Restore(e, nc, valid, noOwner{}, newLimits(Limits{})))
	if got := c.State(); !reflect.DeepEqual(got, valid) {
		t.Errorf("restored %+v, want %+v", got, valid)
	}
}
