package clients

import (
	"time"

	"shoal/node/transport"
)

// Gate sees new clients, and turns away those that should connect to another server. Many goroutines call its
// methods at once. They must not block.
type Gate interface {
	// AdmitAddress reports whether to serve a new connection. The server has sent nothing yet.
	AdmitAddress(ip string, webSocket bool) bool
	// AdmitClient reports whether to serve a client that has logged in. The client does not know that yet.
	AdmitClient(id uint64, t Traits) bool
}

// SetGate sets the gate for new clients.
func (s *Server) SetGate(g Gate) { s.gate.Store(&g) }

// redirected ends a client that the gate turns away. It has no error text, so libraries just try the next server.
var redirected = &transport.Ending{Reason: transport.ReasonRedirected}

func (s *Server) admitsAddress(ip string, webSocket bool) bool {
	g := s.gate.Load()
	return g == nil || (*g).AdmitAddress(ip, webSocket)
}

func (s *Server) admitsClient(c *client) bool {
	g := s.gate.Load()
	return g == nil || (*g).AdmitClient(c.ID, c.traits())
}

// Traits are the properties of a client that stay the same when it reconnects. Several clients may share them.
type Traits struct {
	IP, Name, Lang, Version, User string
	WebSocket                     bool
}

func (c *client) traits() Traits {
	p := c.loadProfile()
	return Traits{c.IP(), p.Name, p.Lang, p.Version, c.user(), c.web != nil}
}

// Resident describes a client for the decision whether to [Server.Move] it.
type Resident struct {
	Traits
	// ID, Start, LastActivity and Pending are as in [Connection].
	ID                  uint64
	Start, LastActivity time.Time
	Pending             int
	// AcceptsInfo is set if the server can send the client new addresses.
	AcceptsInfo bool
	// Indirect is set if the client is within the process, or if a proxy has reported its address.
	Indirect bool
	// HashTime is about how long a server takes to hash the client's password, or 0 if that is not needed.
	HashTime time.Duration
}

// Residents describes the connected clients, the oldest first.
func (s *Server) Residents() []Resident {
	all := s.clients.all()
	list := make([]Resident, 0, len(all))
	for _, c := range all {
		if c.Ending() != nil {
			continue
		}
		state := c.State()
		list = append(list, Resident{
			Traits: c.traits(), ID: c.ID, Start: c.Start, Pending: state.Pending,
			LastActivity: time.Unix(0, max(state.LastActive, state.LastSent)),
			AcceptsInfo:  c.acceptsInfo.Load(),
			Indirect:     c.inProcess || c.Via != "" || c.IsProxied(),
			HashTime:     c.Identity().HashTime(),
		})
	}
	return list
}
