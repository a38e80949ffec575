//go:build !linux

package transport

// Cork reports false, because it needs Linux.
func (c *Conn) Cork(bool) bool { return false }
