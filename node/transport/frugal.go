package transport

import (
	"errors"
	"net"
	"os"
	"sync/atomic"
	"syscall"
	"time"
)

// frugal is a listener that keeps a spare descriptor. When the process has no other one left, it accepts with that
// one, so that the next client gets an answer instead of waiting for it in vain. All fields belong to the goroutine that
// accepts, except short.
type frugal struct {
	*net.TCPListener
	spare *os.File     // nil while a connection has the descriptor
	short *atomic.Bool // there is no descriptor for another connection; all listeners of the node say so here
}

// firstPause and longestPause are how long a listener waits until it looks again for free descriptors, and for a client that
// waits, while there are none.
const firstPause, longestPause = time.Millisecond, 20 * time.Millisecond

// rest waits, and returns how long the next pause is.
func rest(pause time.Duration) time.Duration {
	time.Sleep(pause)
	return min(2*pause, longestPause)
}

// WithSpareFile returns a listener that can still accept, in order to refuse, when the process is out of file
// descriptors.
func (e *Engine) WithSpareFile(l net.Listener) net.Listener {
	tcp, ok := l.(*net.TCPListener)
	if !ok {
		return l
	}
	return &frugal{TCPListener: tcp, short: &e.short}
}

// Accept implements [net.Listener]. If short is set afterwards, somebody should give a descriptor back.
func (f *frugal) Accept() (net.Conn, error) {
	for pause := firstPause; ; pause = rest(pause) {
		if f.spare != nil && !f.short.Load() || f.recover() {
			nc, err := f.TCPListener.Accept()
			if !isExhausted(err) {
				return nc, err
			}
			f.short.Store(true)
		}
		if f.spare == nil {
			continue
		}
		f.spare.Close()
		f.spare = nil
		f.SetDeadline(time.Now().Add(time.Millisecond)) // there may be nobody
		nc, err := f.TCPListener.Accept()
		f.SetDeadline(time.Time{})
		if !isTimeout(err) && !isExhausted(err) {
			return nc, err
		}
		f.recover()
	}
}

// recover takes the spare descriptor back, and reports whether there is another one besides.
func (f *frugal) recover() bool {
	if f.spare == nil {
		f.spare = openSpare()
	}
	var another *os.File
	if f.spare != nil {
		another = openSpare()
	}
	f.short.Store(another == nil)
	if another == nil {
		return false
	}
	another.Close()
	return true
}

// openSpare takes a descriptor, if there is one. It needs no file for that.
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
