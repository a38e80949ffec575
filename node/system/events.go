package system

import (
	"context"
	"crypto/rand"
	"sync"
	"time"

	"shoal/node"
	"shoal/node/monitor"
)

const (
	// maxEvents limits the event queue. Further events are dropped.
	maxEvents = 4096
	// The server publishes statistics soon after startup to announce itself. The interval then doubles up to
	// the maximum.
	minStatszInterval, maxStatszInterval = 250 * time.Millisecond, 10 * time.Second
	// Changed connection counts are collected for connsDelay and then published. All counts are repeated
	// every connsInterval.
	connsDelay, connsInterval = 100 * time.Millisecond, 30 * time.Second
)

// events queues events for publication. Adding an event never blocks.
type events struct {
	service *Service
	queue   chan func()   // each function publishes one event
	changed chan struct{} // signals a change of accounts or dropped

	mu       sync.Mutex // guards the fields below
	accounts map[string]bool
	dropped  int // events dropped because the queue was full
}

func (e *events) init(s *Service) {
	e.service = s
	e.queue = make(chan func(), maxEvents)
	e.changed = make(chan struct{}, 1)
	e.accounts = make(map[string]bool)
}

// add queues an event. It is built and published only if subject has subscribers.
func (e *events) add(subject string, build func() any) {
	e.push(func() { e.service.publish(subject, build) })
}

// push queues publish. It reports false if the queue is full.
func (e *events) push(publish func()) bool {
	select {
	case e.queue <- publish:
		return true
	default:
		e.drop()
		return false
	}
}

// drop counts a dropped event.
func (e *events) drop() {
	e.mu.Lock()
	e.dropped++
	e.mu.Unlock()
	e.wake()
}

// wake signals run to publish the changes soon.
func (e *events) wake() {
	select {
	case e.changed <- struct{}{}:
	default:
	}
}

// markChanged records that the connection count of an account has changed.
func (e *events) markChanged(account string) {
	e.mu.Lock()
	e.accounts[account] = true
	e.mu.Unlock()
	e.wake()
}

// run publishes events until ctx ends.
func (e *events) run(ctx context.Context) {
	s := e.service
	interval := minStatszInterval
	statsz := time.NewTimer(interval)
	defer statsz.Stop()
	settled := time.NewTimer(0) // the first expiry is harmless
	defer settled.Stop()
	settling := true
	repeat := time.NewTicker(connsInterval)
	defer repeat.Stop()
	for {
		select {
		case <-ctx.Done():
			e.drain()
			return
		case publish := <-e.queue:
			publish()
		case <-statsz.C:
			s.publishStatsz(s.statszSubject())
			interval = min(2*interval, maxStatszInterval)
			statsz.Reset(interval)
		case <-e.changed:
			if !settling {
				settling = true
				settled.Reset(connsDelay)
			}
		case <-settled.C:
			settling = false
			e.publishChanges()
		case <-repeat.C:
			e.publishAccounts()
		}
	}
}

// drain publishes the remaining events.
func (e *events) drain() {
	for {
		select {
		case publish := <-e.queue:
			publish()
		default:
			return
		}
	}
}

// publishChanges publishes the changed connection counts and logs the number of dropped events.
func (e *events) publishChanges() {
	e.mu.Lock()
	accounts, dropped := e.accounts, e.dropped
	e.accounts, e.dropped = make(map[string]bool), 0
	e.mu.Unlock()
	if dropped > 0 {
		e.service.log.Warn("Dropped connection events or message traces because the queue was full", "dropped", dropped)
	}
	for account := range accounts {
		e.publishConns(account)
	}
}

// publishAccounts publishes the counts of all accounts with clients, for subscribers that missed an update.
func (e *events) publishAccounts() {
	for _, a := range e.service.node.Accounts() {
		if a.Connections > 0 {
			e.publishConns(a.Name)
		}
	}
}

// publishConns publishes the local connection count of an account on two subjects: one for tools and one that
// nats-server peers use.
func (e *events) publishConns(account string) {
	s := e.service
	if account == node.GlobalAccount {
		return // the global account is implicit and has no limits
	}
	for _, subject := range []string{"$SYS.ACCOUNT." + account + ".SERVER.CONNS", "$SYS.SERVER.ACCOUNT." + account + ".CONNS"} {
		if s.client.HasInterest(subject) {
			stat, _ := s.conns(account)
			s.publishConns(subject, stat)
		}
	}
}

// eventHeader holds the fields that events begin with.
type eventHeader struct {
	Type string    `json:"type"`
	ID   string    `json:"id"`
	Time time.Time `json:"timestamp"`
}

func newEventHeader(kind string) eventHeader { return eventHeader{kind, rand.Text(), time.Now().UTC()} }

const (
	typeConnect    = "io.nats.server.advisory.v1.client_connect"
	typeDisconnect = "io.nats.server.advisory.v1.client_disconnect"
)

// client describes a client.
type client struct {
	Start   time.Time     `json:"start"`
	Host    string        `json:"host,omitempty"`
	ID      uint64        `json:"id"`
	Account string        `json:"acc"`
	User    string        `json:"user,omitempty"`
	Name    string        `json:"name,omitempty"`
	Lang    string        `json:"lang,omitempty"`
	Version string        `json:"ver,omitempty"`
	RTT     time.Duration `json:"rtt,omitempty"`
	Stop    *time.Time    `json:"stop,omitempty"`
	NameTag string        `json:"name_tag,omitempty"` // same as Account; tools expect both
	Kind    string        `json:"kind"`
	Type    string        `json:"client_type"`
}

func describe(c *node.Connection) client {
	v := client{
		Start:   c.Start.UTC(),
		Host:    c.IP,
		ID:      c.ID,
		Account: c.Account,
		User:    c.User,
		Name:    c.Name,
		Lang:    c.Lang,
		Version: c.Version,
		NameTag: c.Account,
		Kind:    "Client",
		Type:    "nats",
	}
	if c.WebSocket {
		v.Type = "websocket"
	}
	if !c.Stop.IsZero() {
		stop := c.Stop.UTC()
		v.Stop, v.RTT = &stop, c.RTT
	}
	return v
}

// connectEvent reports that a client connected.
type connectEvent struct {
	eventHeader
	Server server `json:"server"`
	Client client `json:"client"`
}

// disconnectEvent reports that a client disconnected.
type disconnectEvent struct {
	connectEvent
	Sent     monitor.Volume `json:"sent"`     // from client to server
	Received monitor.Volume `json:"received"` // from server to client
	Reason   string         `json:"reason"`
}

// Connected implements [node.SystemService].
func (s *Service) Connected(account string, info func() node.Connection) {
	s.events.markChanged(account)
	subject := "$SYS.ACCOUNT." + account + ".CONNECT"
	if !s.client.HasInterest(subject) {
		return
	}
	c, header := info(), newEventHeader(typeConnect)
	s.events.add(subject, func() any { return connectEvent{header, s.self(), describe(&c)} })
}

// Disconnected implements [node.SystemService].
func (s *Service) Disconnected(account string, info func() node.Connection) {
	s.events.markChanged(account)
	s.queueDisconnect("$SYS.ACCOUNT."+account+".DISCONNECT", info)
}

// Refused implements [node.SystemService].
func (s *Service) Refused(info func() node.Connection) {
	s.queueDisconnect("$SYS.SERVER."+s.node.ID()+".CLIENT.AUTH.ERR", info)
}

func (s *Service) queueDisconnect(subject string, info func() node.Connection) {
	if !s.client.HasInterest(subject) {
		return
	}
	c, header := info(), newEventHeader(typeDisconnect)
	s.events.add(subject, func() any {
		return disconnectEvent{
			connectEvent: connectEvent{header, s.self(), describe(&c)},
			Sent:         monitor.Volume{Msgs: c.InMsgs, Bytes: c.InBytes},
			Received:     monitor.Volume{Msgs: c.OutMsgs, Bytes: c.OutBytes},
			Reason:       c.Reason,
		}
	})
}

// EnteringLameDuck implements [node.SystemService].
func (s *Service) EnteringLameDuck() {
	s.publish("$SYS.SERVER."+s.node.ID()+".LAMEDUCK", func() any { return s.self() })
}

// ShuttingDown implements [node.SystemService].
func (s *Service) ShuttingDown() {
	s.publish("$SYS.SERVER."+s.node.ID()+".SHUTDOWN", func() any { return s.self() })
}
