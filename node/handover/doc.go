// Package handover carries sockets and state from one process to another. It does not know what they mean.
//
//	c := handover.NewConn(unixSocket)
//	err := c.Send("ports", &state, listener) // in one process
//	files, err := c.Receive("ports", &state) // in the other
//
// Two different releases talk through it, so its format never changes silently; docs/handover.md has the rules.
//
// Start reading at conn.go. encode.go and decode.go have the format of values.
package handover
