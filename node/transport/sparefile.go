package transport

import (
	"errors"
	"net"
	"os"
	"sync/atomic"
	"syscall"
	"time"
)

// spareListener keeps a spare file descriptor. When the process runs out of descriptors, the listener accepts
// with the spare, so that the next client gets an error instead of waiting. The accepting goroutine owns all
// fields except outOfFiles.
type spareListener struct {
	*net.TCPListener
	spare      *os.File     // nil while a connection uses the descriptor
	outOfFiles *atomic.Bool // no descriptor is left for another connection; shared by all listeners
}

// minBackoff and maxBackoff bound the delay between checks for free descriptors and waiting clients.
const minBackoff, maxBackoff = time.Millisecond, 20 * time.Millisecond

// backOff sleeps for pause and returns the next pause.
func backOff(pause time.Duration) time.Duration {
	time.Sleep(pause)
	return min(2*pause, maxBackoff)
}

// WithSpareFile returns a listener that can still accept, in order to refuse, when the process is out of file
// descriptors.
func (e *Engine) WithSpareFile(l net.Listener) net.Listener {
	tcp, ok := l.(*net.TCPListener)
	if !ok {
		return l
	}
	return &spareListener{TCPListener: tcp, outOfFiles: &e.outOfFiles}
}

// Accept implements [net.Listener]. If outOfFiles is set afterwards, the caller should close a connection.
func (l *spareListener) Accept() (net.Conn, error) {
	for pause := minBackoff; ; pause = backOff(pause) {
		if l.spare != nil && !l.outOfFiles.Load() || l.reclaim() {
			nc, err := l.TCPListener.Accept()
			if !isExhausted(err) {
				return nc, err
			}
			l.outOfFiles.Store(true)
		}
		if l.spare == nil {
			continue
		}
		l.spare.Close()
		l.spare = nil
		l.SetDeadline(time.Now().Add(time.Millisecond)) // there may be no waiting client
		nc, err := l.TCPListener.Accept()
		l.SetDeadline(time.Time{})
		if !isTimeout(err) && !isExhausted(err) {
			return nc, err
		}
		l.reclaim()
	}
}

// reclaim reopens the spare descriptor, and reports whether a second descriptor is free.
func (l *spareListener) reclaim() bool {
	if l.spare == nil {
		l.spare = openSpare()
	}
	var another *os.File
	if l.spare != nil {
		another = openSpare()
	}
	l.outOfFiles.Store(another == nil)
	if another == nil {
		return false
	}
	another.Close()
	return true
}

// openSpare returns a new descriptor, or nil if none is free. It opens a socket, which needs no file system.
func openSpare() *os.File {
	fd, err := newSocket(syscall.AF_UNIX)
	if err != nil {
		return nil
	}
	return os.NewFile(uintptr(fd), "spare descriptor")
}

// isExhausted reports whether the process, or the machine, has no descriptor left.
func isExhausted(err error) bool {
	return errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)
}
