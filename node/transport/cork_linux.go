package transport

import "golang.org/x/sys/unix"

// Cork makes the kernel hold back small writes for up to 200 ms, or ends that. The end of the connection sends them
// at once. Cork reports whether the socket supports it. Any goroutine may call it.
func (c *Conn) Cork(on bool) (ok bool) {
	value := 0
	if on {
		value = 1
	}
	if raw := c.sock.raw; raw != nil {
		_ = raw.Control(func(fd uintptr) { ok = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_CORK, value) == nil })
	}
	return ok
}
