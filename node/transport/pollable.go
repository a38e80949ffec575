package transport

import "os"

// pollable is a stream without a file descriptor that can be read and written without blocking, such as a
// connection of package memnet. A [Conn] treats it like a kernel socket.
type pollable interface {
	// TryRead and TryWrite return a short count and no error where Read and Write would wait.
	TryRead(b []byte) (int, error)
	TryWrite(b []byte) (int, error)
	// WaitReadable waits for bytes, an error or the read deadline.
	WaitReadable() error
}

// readPollable is read for a pollable stream.
func (s *socket) readPollable(p pollable, into func() []byte, idle func()) (int, error) {
	for {
		if n, err := p.TryRead(into()); n > 0 || err != nil {
			return n, err
		}
		if s.nonblocking {
			return 0, os.ErrDeadlineExceeded
		}
		idle()
		if err := p.WaitReadable(); err != nil {
			return 0, err
		}
	}
}
