package compat

import (
	"bytes"
	"io"
	"runtime"
	"sync/atomic"
	"testing"
	"time"
)

// TestFloodedServerServesOthers checks that a server answers PINGs while publishers flood it. There is one
// more publisher than there are CPUs. The server must be a separate process: in the test process, other
// goroutines would wake the scheduler and hide starvation.
func TestFloodedServerServesOthers(t *testing.T) {
	const (
		pings = 40
		// maxRTT is a hundred times the normal value. A starved client waits longer.
		maxRTT = 5 * time.Second
	)
	server := startServer(t, underTest(), nil)
	batch := bytes.Repeat([]byte("PUB flood 16\r\n0123456789abcdef\r\n"), 2000)
	var stop atomic.Bool
	ended := make(chan struct{})
	floods := runtime.NumCPU() + 1
	for range floods {
		socket := rawConnect(t, server.Addr, "CONNECT {\"verbose\":false}\r\nPING\r\n", "PONG\r\n")
		go func() {
			defer func() { ended <- struct{}{} }()
			for !stop.Load() {
				if _, err := socket.Write(batch); err != nil {
					t.Error(err)
					return
				}
			}
		}()
	}
	quiet := rawConnect(t, server.Addr, "CONNECT {\"verbose\":false}\r\nPING\r\n", "PONG\r\n")
	answer := make([]byte, len("PONG\r\n"))
	for range pings {
		began := time.Now()
		_, err := quiet.Write([]byte("PING\r\n"))
		must(t, err)
		must(t, quiet.SetReadDeadline(began.Add(testTimeout)))
		_, err = io.ReadFull(quiet, answer)
		must(t, err)
		if took := time.Since(began); took > maxRTT {
			t.Errorf("a PING was answered after %v", took)
		}
		if string(answer) == "PING\r\n" { // a PING from the server: answer it, then read our PONG
			_, err = quiet.Write([]byte("PONG\r\n"))
			must(t, err)
			_, err = io.ReadFull(quiet, answer)
			must(t, err)
		}
	}
	stop.Store(true)
	for range floods {
		<-ended
	}
}
