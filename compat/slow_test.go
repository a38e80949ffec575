package compat

import (
	"bufio"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"shoal/compat/internal/broker"
)

// TestSlowConsumers publishes large messages to connections that never read. The server must close them,
// limit its memory use and keep serving a consumer that does read.
func TestSlowConsumers(t *testing.T) {
	const (
		slowConsumers = 50
		maxPending    = 8 << 20
		message       = 1 << 20
		// budget allows for memory other than pending messages, such as uncollected garbage.
		budget = 512 << 20
		// messageCount messages overflow the kernel and server buffers of one connection.
		messageCount = 200
	)
	server := startServer(t, underTest(), broker.Settings{"max_pending": "8388608"})
	sockets := make([]net.Conn, slowConsumers)
	for i := range sockets {
		sockets[i] = rawConnect(t, server.Addr, "CONNECT {\"verbose\":false}\r\nSUB bulk 1\r\nPING\r\n", "PONG\r\n")
	}
	var received atomic.Int64
	reader := connect(t, server, nats.NoReconnect())
	sub, err := reader.Subscribe("bulk", func(m *nats.Msg) { received.Add(int64(len(m.Data))) })
	must(t, err)
	must(t, sub.SetPendingLimits(-1, -1))
	must(t, reader.Flush())

	publisher := connect(t, server)
	payload := make([]byte, message)
	peak := 0
	for i := range messageCount {
		must(t, publisher.Publish("bulk", payload))
		must(t, publisher.Flush())
		// Wait for the reader, so that it never becomes a slow consumer.
		eventually(t, "the reader", func() bool { return received.Load() >= int64(i+1)*message })
		size, err := server.RSS()
		must(t, err)
		peak = max(peak, size)
	}
	for i, socket := range sockets {
		must(t, socket.SetReadDeadline(time.Now().Add(testTimeout)))
		rest, err := io.Copy(io.Discard, socket)
		if e, ok := err.(net.Error); ok && e.Timeout() {
			t.Errorf("connection %d is still open", i)
		}
		if rest >= messageCount*message {
			t.Errorf("connection %d got everything", i)
		}
	}
	must(t, reader.Flush())
	if received.Load() != messageCount*message {
		t.Errorf("the reader got %d bytes, not %d", received.Load(), messageCount*message)
	}
	t.Logf("%s took up to %d MiB for %d slow consumers", server.Kind.Name, peak>>20, slowConsumers)
	if limit := slowConsumers*maxPending + budget; peak > limit {
		t.Errorf("%s took %d MiB, more than %d", server.Kind.Name, peak>>20, limit>>20)
	}
}

// TestSlowConsumerOfSmallMessages does the same with one consumer and many small messages.
func TestSlowConsumerOfSmallMessages(t *testing.T) {
	t.Parallel()
	server := startServer(t, underTest(), broker.Settings{"max_pending": "2097152"})
	sleeper := rawConnect(t, server.Addr, "CONNECT {\"verbose\":false}\r\nSUB s 1\r\nPING\r\n", "PONG\r\n")
	publisher := connect(t, server)
	payload := make([]byte, 1000)
	for i := range 30_000 {
		must(t, publisher.Publish("s", payload))
		if i%1000 == 0 {
			must(t, publisher.Flush())
		}
	}
	must(t, publisher.Flush())
	must(t, sleeper.SetReadDeadline(time.Now().Add(testTimeout)))
	rest, err := io.ReadAll(sleeper)
	if e, ok := err.(net.Error); ok && e.Timeout() {
		t.Error("the slow consumer is still connected")
	}
	if strings.Contains(string(rest), "-ERR") {
		t.Error("the slow consumer got an -ERR, which clients do not expect")
	}
}

// TestConnectionSlot checks that a closed connection frees its slot under max_connections.
func TestConnectionSlot(t *testing.T) {
	t.Parallel()
	for _, kind := range []broker.Kind{broker.Oracle, underTest()} {
		server := startServer(t, kind, broker.Settings{"max_connections": "1"})
		first := rawConnect(t, server.Addr, "PING\r\n", "PONG\r\n")
		must(t, first.Close())
		eventually(t, kind.Name+": a free slot", func() bool {
			nc, err := nats.Connect(server.URL())
			if err != nil {
				return false
			}
			nc.Close()
			return true
		})
	}
}

// rawConnect opens a TCP connection, writes send and reads up to the line answer. The connection is closed
// when the test ends.
func rawConnect(t *testing.T, addr, send, answer string) net.Conn {
	t.Helper()
	socket, err := net.Dial("tcp", addr)
	must(t, err)
	t.Cleanup(func() { _ = socket.Close() })
	must(t, socket.SetDeadline(time.Now().Add(testTimeout)))
	_, err = socket.Write([]byte(send))
	must(t, err)
	// Nothing follows the answer yet, so the buffered reader cannot consume later data.
	lines := bufio.NewReader(socket)
	for line := ""; line != answer; {
		line, err = lines.ReadString('\n')
		must(t, err)
	}
	must(t, socket.SetDeadline(time.Time{}))
	return socket
}
