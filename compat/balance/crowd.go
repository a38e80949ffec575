package main

import (
	"bufio"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
)

// crowd is the silent clients. A third use nats.js, a tenth use WebSocket, and 30 % have a list of all servers.
// The others know one server. One in 300 ignores all other addresses, so it always comes back.
type crowd struct {
	cluster *cluster
	unnamed bool
	rand    *rand.Rand
	conns   []*nats.Conn            // nil for nats.js
	scripts map[bool]io.WriteCloser // by use of WebSocket, because nats.js has one transport per process
	wg      sync.WaitGroup

	mu      sync.Mutex // guards history
	history []history
}

// history is what a client itself has seen.
type history struct {
	up    bool
	since time.Time
	moves int
	away  time.Duration // in its last move
}

func isStubborn(i int) bool { return i%300 == 1 }

func newCrowd(c *cluster, clients int, unnamed bool) *crowd {
	return &crowd{cluster: c, unnamed: unnamed, rand: rand.New(rand.NewPCG(1, 0)), scripts: make(map[bool]io.WriteCloser),
		conns: make([]*nats.Conn, clients), history: make([]history, clients)}
}

// startScript starts a process for nats.js clients, and returns its input.
func (w *crowd) startScript() (io.WriteCloser, error) {
	node := exec.Command("node", "--experimental-websocket", "--no-warnings", "nodejs/crowd.mjs")
	node.Stderr = os.Stderr
	out, err := node.StdoutPipe()
	if err != nil {
		return nil, err
	}
	in, err := node.StdinPipe()
	if err != nil {
		return nil, err
	}
	if err := node.Start(); err != nil {
		return nil, err
	}
	w.wg.Go(func() {
		for lines := bufio.NewScanner(out); lines.Scan(); {
			var i int
			var event string
			if _, err := fmt.Sscan(lines.Text(), &i, &event); err == nil {
				w.note(i, event == "up")
			}
		}
		_ = node.Wait() // it prints its own errors
	})
	return in, nil
}

// connect opens client i, or replaces it.
func (w *crowd) connect(i int) (err error) {
	var urls []string
	web := i%10 == 0
	for _, s := range w.cluster.servers {
		urls = append(urls, s.URL())
		if web {
			urls[len(urls)-1] = s.WebSocket
		}
	}
	url, name := urls[w.rand.IntN(size)], fmt.Sprint("client-", i)
	if w.rand.IntN(10) < 3 && !isStubborn(i) {
		url = strings.Join(urls, ",")
	}
	if w.unnamed {
		name = ""
	}
	if i%3 == 0 {
		if w.scripts[web] == nil {
			in, err := w.startScript()
			if err != nil {
				return err
			}
			w.scripts[web] = in
		}
		_, err := fmt.Fprintln(w.scripts[web], i, url, name)
		return err
	}
	options := []nats.Option{nats.Name(name), nats.Timeout(20 * time.Second), nats.NoCallbacksAfterClientClose(),
		nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}), // the default prints each redirection
		nats.DisconnectErrHandler(func(*nats.Conn, error) { w.note(i, false) }),
		nats.ReconnectHandler(func(*nats.Conn) { w.note(i, true) })}
	if isStubborn(i) {
		options = append(options, nats.IgnoreDiscoveredServers())
	}
	w.conns[i].Close()
	if w.conns[i], err = nats.Connect(url, options...); err != nil {
		return fmt.Errorf("client %d: %w", i, err)
	}
	w.note(i, true)
	_, err = w.conns[i].Subscribe(fmt.Sprint("client.", i), func(*nats.Msg) {})
	return err
}

func (w *crowd) note(i int, up bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	h := &w.history[i]
	switch {
	case up == h.up:
		return
	case up:
		h.away = time.Since(h.since)
	default:
		h.moves++
	}
	h.up, h.since = up, time.Now()
}

// isSettled reports whether all clients have been connected for d.
func (w *crowd) isSettled(d time.Duration) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, h := range w.history {
		if !h.up || time.Since(h.since) < d {
			return false
		}
	}
	return true
}

// takeMoves returns the moves since the last call, the number of clients with several, and the times that nats.go
// and nats.js clients were away.
func (w *crowd) takeMoves() (moves, twice int, away map[string][]time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	away = make(map[string][]time.Duration)
	for i, h := range w.history {
		if h.moves == 0 {
			continue
		}
		kind := "nats.go"
		if w.conns[i] == nil {
			kind = "nats.js"
		} else if isStubborn(i) {
			kind = "nats.go with one fixed address"
		}
		moves, twice, away[kind] = moves+h.moves, twice+min(1, h.moves-1), append(away[kind], h.away)
		w.history[i].moves = 0
	}
	return moves, twice, away
}

func (w *crowd) close() {
	for _, in := range w.scripts {
		in.Close()
	}
	for _, nc := range w.conns {
		nc.Close()
	}
	w.wg.Wait()
}
