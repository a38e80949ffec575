package loadtest

import "net"

// meteredConn is a TCP connection that measures how long reads and writes block. Windows does not tell whether a
// call has blocked, so the whole call counts as waiting.
type meteredConn struct {
	*net.TCPConn
	clock  clock
	reads  waitTimer
	writes waitTimer
}

func newMeteredConn(conn *net.TCPConn, c clock) (*meteredConn, error) {
	return &meteredConn{TCPConn: conn, clock: c}, nil
}

// Read implements [net.Conn].
func (m *meteredConn) Read(b []byte) (int, error) {
	m.reads.begin(m.clock.now())
	n, err := m.TCPConn.Read(b)
	m.reads.end(m.clock.now())
	return n, err
}

// Write implements [net.Conn].
func (m *meteredConn) Write(b []byte) (int, error) {
	m.writes.begin(m.clock.now())
	n, err := m.TCPConn.Write(b)
	m.writes.end(m.clock.now())
	return n, err
}
