package clients

import (
	"context"
	"net"
	"slices"
	"strconv"
	"sync"

	"shoal/node/transport"
)

// urls tells clients at which addresses the servers of the cluster serve clients, so that a client
// that loses this one knows where to go.
type urls struct {
	server *Server
	wake   chan struct{}

	// mu guards the rest. It is held while clients are told, so that none is told an old list after
	// a newer one; sending never blocks.
	mu      sync.Mutex
	list    []string // nil as long as the node has never known another server
	webList []string // the same for WebSocket clients
	retired bool     // the node itself is not to be connected to any more
}

// PeersChanged signals that [Host.PeerURLs] may have changed. It never blocks.
func (s *Server) PeersChanged() {
	select {
	case s.urls.wake <- struct{}{}:
	default:
	}
}

// run tells clients every new list until ctx ends.
func (u *urls) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-u.wake:
			u.refresh()
		}
	}
}

// refresh updates the lists, and notifies the clients if one has changed.
func (u *urls) refresh() {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.compute() {
		u.tell()
	}
}

// Withdraw removes the server's own addresses from the advertised lists, and notifies the clients.
func (s *Server) Withdraw() {
	u := &s.urls
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.retired {
		return
	}
	u.retired = true
	u.compute()
	if len(u.list) > 0 || len(u.webList) > 0 || s.host.Info().LameDuck {
		u.tell()
	}
}

// setRetired is retire for a node that may take it back.
func (u *urls) setRetired(yes bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.retired = yes
	u.compute()
	u.tell()
}

// publish tells clients how things stand, even if the list is the same.
func (u *urls) publish() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.compute()
	u.tell()
}

// introduce sends a client its first PONG and the INFO that follows, after which it is told all changes.
// Libraries take nothing but the PONG for the answer to CONNECT, and an INFO that comes apart from it for news
// of the cluster. So both go out in one write, under the lock without which no other INFO is sent.
func (u *urls) introduce(c *client) {
	u.mu.Lock()
	defer u.mu.Unlock()
	c.informed.Store(true)
	info := u.server.clientInfo(c, u.of(c.web != nil), true)
	c.SendLine(slices.Concat(pongLine, info))
}

// get returns the list for clients that have come over WebSocket or not.
func (u *urls) get(web bool) []string {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.of(web)
}

// of is get for a caller that holds mu.
func (u *urls) of(web bool) []string {
	if web {
		return u.webList
	}
	return u.list
}

// tell sends INFO to all clients that can take it. The caller holds mu.
func (u *urls) tell() {
	for _, c := range u.server.clients.all() {
		if c.informed.Load() {
			c.SendLine(u.server.clientInfo(c, u.of(c.web != nil), false))
		}
	}
}

// compute makes the lists anew and reports whether one has changed. The caller holds mu.
func (u *urls) compute() (changed bool) {
	if u.server.options().NoAdvertise {
		return false
	}
	own, ownWeb := u.server.OwnURLs()
	peers, peersWeb := u.server.host.PeerURLs()
	list, webList := u.collect(own, peers, u.list), u.collect(ownWeb, peersWeb, u.webList)
	changed = !slices.Equal(list, u.list) || !slices.Equal(webList, u.webList)
	u.list, u.webList = list, webList
	return changed
}

// collect returns the list that is made of the node's own addresses and those of its peers. A client that
// is told no list keeps what it was configured with, so that there is none before there are peers.
func (u *urls) collect(own, peers, before []string) []string {
	var list []string
	if !u.retired {
		list = own
	}
	alone := true
	for _, url := range peers {
		if !slices.Contains(list, url) {
			list = append(list, url)
			alone = false
		}
	}
	if alone && before == nil {
		return nil
	}
	return list
}

// urls returns the host:port by which a can be reached: a alone if that is what somebody has configured.
func (a address) urls(configured bool) []string {
	hosts := []string{a.host}
	if !configured {
		hosts = transport.ReachableHosts(a.host)
	}
	list := make([]string, len(hosts))
	for i, host := range hosts {
		list[i] = net.JoinHostPort(host, strconv.Itoa(a.port))
	}
	return list
}

// ConnectURLs returns the addresses that INFO advertises to TCP clients and to WebSocket clients, this server first.
func (s *Server) ConnectURLs() (tcp, web []string) {
	return slices.Clone(s.urls.get(false)), slices.Clone(s.urls.get(true))
}

// OwnURLs returns the addresses at which clients reach this server. There are none before [Server.Listen].
func (s *Server) OwnURLs() (tcp, web []string) {
	o := s.options()
	if s.port != nil {
		tcp = s.advertised.Load().urls(o.Advertise != "")
	}
	if s.webPort != nil {
		web = s.webPort.advertised().urls(o.WebSocket.Advertise != "")
	}
	return tcp, web
}
