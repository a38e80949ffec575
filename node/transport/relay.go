package transport

import (
	"math"
	"net"
	"time"
)

// Relay copies the bytes of a connection to and from the process that serves it now. The keys of TLS and the state of
// a decoder cannot leave a process, so the old one keeps encoding.
type Relay struct {
	c       *Conn
	server  *net.UnixConn
	decided chan struct{} // closed by Conn.Disown or Cancel
	readErr error         // the result of the reader's last read before the move
	readEnd chan struct{} // closed when copyInput has ended
}

// NewRelay prepares a relay to the process at the other end of server. [Conn.Disown] or [Relay.Cancel] must follow.
func (c *Conn) NewRelay(server *net.UnixConn) *Relay {
	r := &Relay{c: c, server: server, decided: make(chan struct{}), readEnd: make(chan struct{})}
	c.engine.Goroutines.Go(r.copyOutput)
	return r
}

// Cancel drops a relay that has not begun. The connection is not affected.
func (r *Relay) Cancel() {
	close(r.decided)
	r.server.Close()
}

// Cut closes both sides of a running relay at once.
func (r *Relay) Cut() {
	r.c.Cut(&Ending{Reason: ReasonServerShutdown})
	r.server.Close()
}

// copyInput passes on what the peer sends, beginning with the unread bytes.
func (r *Relay) copyInput() {
	defer close(r.readEnd)
	defer r.server.CloseWrite()
	c := r.c
	for err := r.readErr; ; err = c.in.fill() {
		if b := c.in.unread(); len(b) > 0 {
			_, _ = r.server.Write(b) // after an error, reading on keeps a reset from destroying the last output
			c.in.advance(len(b))
		}
		if err != nil && !(isTimeout(err) && c.rearm()) {
			return
		}
	}
}

// copyOutput passes on what the server sends, after the backlog from before the move. It ends the relay.
func (r *Relay) copyOutput() {
	c, sock, in := r.c, new(socket), new(inbound)
	sock.init(r.server)
	in.init(sock, &c.engine.buffers, func() {})
	defer in.release()
	readErr := in.fill()
	if <-r.decided; c.relay.Load() != r {
		return
	}
	c.flush(math.MaxInt64) // the write deadline limits this wait
	var writeErr error
	for readErr == nil && writeErr == nil {
		b := in.unread()
		if _, writeErr = c.writeInSteps(net.Buffers{b}, len(b)); writeErr == nil {
			in.advance(len(b))
			readErr = in.fill()
		}
	}
	if writeErr == nil {
		r.linger()
	}
	r.Cut()
	<-r.readEnd
	c.release()
}

// linger tells the peer that the server has closed its side, and gives it time for its last bytes.
func (r *Relay) linger() {
	c := r.c
	c.sock.nc.SetWriteDeadline(time.Time{})
	wait := maxRestWait
	if s := c.sock.ws; s != nil {
		s.sendClose(&Ending{Reason: ReasonServerShutdown})
		wait = lingerTime
	}
	if c.closeWrite() {
		select {
		case <-r.readEnd:
		case <-time.After(wait):
		}
	}
}
