package transport

import (
	"crypto/tls"
	"errors"
	"fmt"
	"time"
)

// State describes a connection as plain data.
type State struct {
	ID    uint64
	Start time.Time
	// RemoteAddr is the peer's address, as reported by the proxy if there is one.
	RemoteAddr string
	// LastInput and LastSent are the times of the last input and the last sent message, in Unix nanoseconds.
	LastInput, LastSent int64
	// OutMsgs counts the messages sent, and OutBytes their payloads.
	OutMsgs, OutBytes uint64
	// Stalls counts how often the reader was paused for a slow receiver.
	Stalls uint64
	// Pending is the backlog in bytes.
	Pending int
	// TLSVersion and TLSCipher are 0 without TLS.
	TLSVersion, TLSCipher uint16
	// Unread was read and not consumed, and Unsent was queued and not written. Only [Conn.Detach] sets them.
	Unread, Unsent []byte
}

// State describes the connection. Any goroutine may call it.
func (c *Conn) State() State {
	s := State{ID: c.ID, Start: c.Start, RemoteAddr: c.RemoteAddr(), LastInput: c.lastInput.Load(), Stalls: c.stalls.Load()}
	c.out.describe(&s)
	if t := c.TLS(); t != nil {
		s.TLSVersion, s.TLSCipher = t.Version, t.CipherSuite
	}
	return s
}

// Validate returns an error that names the first missing or invalid field.
func (s *State) Validate() error {
	var problem string
	switch {
	case s.ID == 0:
		problem = "ID is missing"
	case s.Start.IsZero():
		problem = "Start is missing"
	case s.RemoteAddr == "":
		problem = "RemoteAddr is missing"
	case s.LastInput < 0:
		problem = "LastInput is negative"
	case s.LastSent < 0:
		problem = "LastSent is negative"
	case s.Pending < 0 || len(s.Unsent) > 0 && s.Pending != len(s.Unsent):
		return s.pendingError()
	case s.TLSVersion != 0 && (s.TLSVersion < tls.VersionTLS10 || s.TLSVersion > tls.VersionTLS13):
		problem = fmt.Sprintf("TLSVersion %#x is unknown", s.TLSVersion)
	case s.TLSVersion == 0 && s.TLSCipher != 0:
		problem = "TLSVersion is missing"
	case s.TLSVersion != 0 && s.TLSCipher == 0:
		problem = "TLSCipher is missing"
	default:
		return nil
	}
	return errors.New("transport: invalid state: " + problem)
}

func (s *State) pendingError() error {
	return fmt.Errorf("transport: invalid state: Pending is %d, but Unsent has %d bytes", s.Pending, len(s.Unsent))
}
