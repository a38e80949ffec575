package transport

import (
	"crypto/tls"
	"errors"
	"fmt"
	"time"
)

// State describes a connection as plain data.
type State struct {
	ID    uint64    `state:"1"`
	Start time.Time `state:"2"`
	// RemoteAddr is the peer's address, as reported by the proxy if there is one.
	RemoteAddr string `state:"3"`
	// LastInput and LastSent are the times of the last input and the last sent message, in Unix nanoseconds.
	LastInput int64 `state:"4"`
	LastSent  int64 `state:"5"`
	// OutMsgs counts the messages sent, and OutBytes their payloads.
	OutMsgs  uint64 `state:"6"`
	OutBytes uint64 `state:"7"`
	// Stalls counts how often the reader was paused for a slow receiver.
	Stalls uint64 `state:"8"`
	// Pending is the backlog in bytes.
	Pending int
	// TLSVersion and TLSCipher are 0 without TLS.
	TLSVersion uint16 `state:"9"`
	TLSCipher  uint16 `state:"10"`
	// Proxied is set if a proxy has reported RemoteAddr.
	Proxied bool `state:"11"`
}

// State describes the connection. Any goroutine may call it.
func (c *Conn) State() State {
	s := State{ID: c.ID, Start: c.Start, RemoteAddr: c.RemoteAddr(), LastInput: c.lastInput.Load(), Stalls: c.stalls.Load(), Proxied: c.IsProxied()}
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
