package clients

import (
	"cmp"
	"crypto/x509"
	"slices"
	"strings"
	"time"

	"shoal/node/pubsub"
	"shoal/subjects"
)

// Connection describes an open or closed client connection.
type Connection struct {
	// ID is the number of the connection.
	ID uint64 `state:"1"`
	// IP and Port are the client's address. They are empty for a connection within the process.
	IP   string `state:"2"`
	Port int    `state:"3"`
	// Start is when the connection opened. LastActivity is the time of the last operation received or message
	// sent.
	Start        time.Time `state:"4"`
	LastActivity time.Time `state:"5"`
	// Stop and Reason say when and why the connection ended. They are zero while it is open.
	Stop   time.Time `state:"6"`
	Reason string    `state:"7"`
	// RTT is the last measured round trip time, or 0.
	RTT time.Duration `state:"8"`
	// Pending is the number of bytes that wait to be written.
	Pending int `state:"9"`
	// InMsgs to OutBytes count the messages and payload bytes that the server received and sent.
	InMsgs   uint64 `state:"10"`
	InBytes  uint64 `state:"11"`
	OutMsgs  uint64 `state:"12"`
	OutBytes uint64 `state:"13"`
	// Stalls counts how often the client was paused for a slow consumer.
	Stalls uint64 `state:"14"`
	// Subscriptions is the number of subscriptions, now or when the connection ended.
	Subscriptions int `state:"15"`
	// Name, Lang and Version come from the client's CONNECT.
	Name    string `state:"16"`
	Lang    string `state:"17"`
	Version string `state:"18"`
	// User and Account name the client's user and account.
	User    string `state:"19"`
	Account string `state:"20"`
	// WebSocket is set if the client uses WebSocket.
	WebSocket bool `state:"21"`
	// TLSVersion and TLSCipher are constants of crypto/tls, or 0 without TLS. TLSFirst is set if the
	// handshake preceded INFO.
	TLSVersion uint16 `state:"22"`
	TLSCipher  uint16 `state:"23"`
	TLSFirst   bool   `state:"24"`
	// Certificates is the client's chain, leaf first. It is nil for a closed connection.
	Certificates []*x509.Certificate
	// Subscribed lists the subscriptions of an open connection, if the query asks for them.
	Subscribed []pubsub.Subscription
}

// ConnectionState selects open connections, closed ones, or both.
type ConnectionState int

// The states of connections.
const (
	ConnectionOpen ConnectionState = iota
	ConnectionClosed
	ConnectionAny
)

// ConnectionQuery selects connections. The zero value selects all open ones.
type ConnectionQuery struct {
	State ConnectionState
	// Sort is one of [ConnectionOrders]; anything else is like "cid".
	Sort string
	// Offset and Limit select a page. A Limit of 0 means no limit.
	Offset, Limit int
	// ID selects one connection.
	ID uint64
	// User and Account select the connections of one user or account.
	User, Account string
	// Subject selects open connections with a subscription that overlaps it. It may have wildcards.
	Subject string
	// Subscribed asks for the subscriptions.
	Subscribed bool
}

// connectionOrders maps sort orders to comparisons. The ID breaks ties, and nil sorts by ID only.
var connectionOrders = map[string]func(a, b *Connection) int{
	"cid":        nil,
	"start":      nil,
	"subs":       descending(func(c *Connection) int { return c.Subscriptions }),
	"pending":    descending(func(c *Connection) int { return c.Pending }),
	"msgs_to":    descending(func(c *Connection) uint64 { return c.OutMsgs }),
	"msgs_from":  descending(func(c *Connection) uint64 { return c.InMsgs }),
	"bytes_to":   descending(func(c *Connection) uint64 { return c.OutBytes }),
	"bytes_from": descending(func(c *Connection) uint64 { return c.InBytes }),
	"last":       descending(func(c *Connection) int64 { return c.LastActivity.UnixNano() }),
	"idle":       descending(func(c *Connection) int64 { return -c.LastActivity.UnixNano() }),
	"uptime":     descending(func(c *Connection) int64 { return -int64(c.uptime()) }),
	"rtt":        descending(func(c *Connection) time.Duration { return c.RTT }),
	"stop":       descending(func(c *Connection) int64 { return c.Stop.UnixNano() }),
	"reason":     func(a, b *Connection) int { return strings.Compare(a.Reason, b.Reason) },
}

// descending returns a comparison that puts the largest value first.
func descending[T cmp.Ordered](of func(*Connection) T) func(a, b *Connection) int {
	return func(a, b *Connection) int { return cmp.Compare(of(b), of(a)) }
}

// ConnectionOrders returns the valid sort orders. "cid", "start", "reason" and "uptime" ascend; all others
// descend.
func ConnectionOrders() []string {
	var names []string
	for name := range connectionOrders {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// candidate is a connection that matches a query. view is nil until it is needed.
type candidate struct {
	id   uint64
	open *client // nil for a closed connection
	view *Connection
}

// Connections returns one page of the clients that match q, and the total on all pages. It holds no lock from
// one client to the next.
func (s *Server) Connections(q ConnectionQuery) (page []Connection, total int) {
	order := connectionOrders[q.Sort]
	var list []candidate
	if q.State != ConnectionOpen && q.Subject == "" {
		closed := s.closed.all()
		for i := range closed {
			if c := &closed[i]; c.matches(&q) {
				list = append(list, candidate{id: c.ID, view: c})
			}
		}
	}
	if q.State != ConnectionClosed {
		for _, c := range s.clients.all() {
			if !c.matches(&q) {
				continue
			}
			found := candidate{id: c.ID, open: c}
			if order != nil {
				found.view = c.describe()
			}
			list = append(list, found)
		}
	}
	slices.SortFunc(list, func(a, b candidate) int {
		byID := cmp.Compare(a.id, b.id)
		if order == nil {
			return byID
		}
		return cmp.Or(order(a.view, b.view), byID)
	})
	shown := list[min(max(q.Offset, 0), len(list)):]
	if q.Limit > 0 {
		shown = shown[:min(q.Limit, len(shown))]
	}
	page = make([]Connection, len(shown))
	for i, found := range shown {
		v := found.view
		if v == nil {
			v = found.open.describe()
		}
		if found.open != nil {
			v.IP, v.Port = found.open.HostPort()
			if q.Subscribed {
				v.Subscribed = found.open.Subscriptions()
			}
		}
		page[i] = *v
	}
	return page, len(list)
}

// matches reports whether q selects a closed connection.
func (v *Connection) matches(q *ConnectionQuery) bool {
	return (q.ID == 0 || v.ID == q.ID) && (q.Account == "" || v.Account == q.Account) && (q.User == "" || v.User == q.User)
}

// matches reports whether q selects the client.
func (c *client) matches(q *ConnectionQuery) bool {
	switch {
	case q.ID != 0 && c.ID != q.ID,
		q.Account != "" && c.Account() != q.Account,
		q.User != "" && c.user() != q.User:
		return false
	case q.Subject == "":
		return true
	}
	return slices.ContainsFunc(c.Subscriptions(), func(s pubsub.Subscription) bool {
		_, overlap := subjects.Intersect(s.Subject, q.Subject)
		return overlap
	})
}

// describe returns the client's description without the expensive fields: address and subscriptions.
func (c *client) describe() *Connection {
	s, p := c.State(), c.loadProfile()
	v := &Connection{
		ID:            s.ID,
		Start:         s.Start,
		LastActivity:  time.Unix(0, max(s.Start.UnixNano(), s.LastActive, s.LastSent)),
		User:          c.user(),
		Subscriptions: s.NumSubscriptions,
		RTT:           s.RTT,
		Pending:       s.Pending,
		InMsgs:        s.InMsgs,
		InBytes:       s.InBytes,
		OutMsgs:       s.OutMsgs,
		OutBytes:      s.OutBytes,
		Stalls:        s.Stalls,
		Name:          p.Name,
		Lang:          p.Lang,
		Version:       p.Version,
		Account:       c.Account(),
		WebSocket:     c.web != nil,
		TLSVersion:    s.TLSVersion,
		TLSCipher:     s.TLSCipher,
		TLSFirst:      s.TLSVersion != 0 && c.tlsFirst, // the reader writes tlsFirst until the handshake
	}
	if state := c.TLS(); state != nil {
		v.Certificates = state.PeerCertificates
	}
	return v
}

// uptime returns how long the connection has been open, or was open.
func (v *Connection) uptime() time.Duration {
	if v.Stop.IsZero() {
		return time.Since(v.Start)
	}
	return v.Stop.Sub(v.Start)
}
