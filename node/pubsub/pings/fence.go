package pings

// Fence holds the PINGs that were overdue when a subscription began. What arrives before such a PING is answered was
// sent before the peer knew the subscription. It is nil if no PING was overdue.
type Fence map[*Counter]uint64

// Add adds the overdue PING of a connection, if it has one.
func (f *Fence) Add(c *Counter) {
	if ping := c.Overdue(); ping != 0 {
		if *f == nil {
			*f = make(Fence)
		}
		(*f)[c] = ping
	}
}

// Blocks reports whether the connection still owes its PONG.
func (f Fence) Blocks(c *Counter) bool {
	if f[c] == 0 {
		return false
	}
	next, _ := c.Pending(f[c])
	return next != nil
}
