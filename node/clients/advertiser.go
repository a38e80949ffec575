package clients

import (
	"context"
	"slices"
	"sync"
)

// advertiser sends clients the addresses of all servers in the cluster, so that they can reconnect elsewhere.
type advertiser struct {
	server *Server
	wake   chan struct{}

	// mu guards the fields below. It is held while INFO is sent, so that no client gets an old list after a
	// newer one. Sending never blocks.
	mu        sync.Mutex
	list      []string // nil until the node has had a peer
	webList   []string // the same for WebSocket clients
	withdrawn bool     // the lists leave out this server
	outdated  bool     // the next refresh sends INFO in any case
}

// PeersChanged signals that [Host.PeerURLs] may have changed. It never blocks.
func (s *Server) PeersChanged() {
	select {
	case s.advertiser.wake <- struct{}{}:
	default:
	}
}

// run refreshes the lists after each change of the peers, until ctx ends.
func (a *advertiser) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-a.wake:
			a.refresh()
		}
	}
}

// refresh updates the lists, and notifies the clients if one has changed.
func (a *advertiser) refresh() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.update() || a.outdated {
		a.outdated = false
		a.broadcast()
	}
}

// Withdraw removes the server's own addresses from the advertised lists, and notifies the clients.
func (s *Server) Withdraw() {
	a := &s.advertiser
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.withdrawn {
		return
	}
	a.withdrawn = true
	a.update()
	if len(a.list) > 0 || len(a.webList) > 0 || s.host.Info().LameDuck {
		a.broadcast()
	}
}

// setWithdrawn removes or restores the server's own addresses, and notifies the clients.
func (a *advertiser) setWithdrawn(yes bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.withdrawn = yes
	a.update()
	a.broadcast()
}

// publish updates the lists and sends INFO even if they are unchanged.
func (a *advertiser) publish() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.update()
	a.broadcast()
}

// sendFirstPong sends a client its first PONG and an INFO. From then on the client gets every update.
// Libraries expect only PONG in response to CONNECT, and treat a separate INFO as a change of the cluster. So
// both go out in one write, under the lock that orders all updates.
func (a *advertiser) sendFirstPong(c *client) {
	a.mu.Lock()
	defer a.mu.Unlock()
	c.acceptsInfo.Store(true)
	info := a.server.infoLine(c, a.getLocked(c.web != nil), true)
	c.SendLine(slices.Concat(pongLine, info))
}

// get returns the list for WebSocket clients or for TCP clients.
func (a *advertiser) get(web bool) []string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.getLocked(web)
}

// getLocked is get for a caller that holds mu.
func (a *advertiser) getLocked(web bool) []string {
	if web {
		return a.webList
	}
	return a.list
}

// broadcast sends INFO to all clients that accept updates. The caller holds mu.
func (a *advertiser) broadcast() {
	for _, c := range a.server.clients.all() {
		if c.acceptsInfo.Load() {
			c.SendLine(a.server.infoLine(c, a.getLocked(c.web != nil), false))
		}
	}
}

// update rebuilds the lists and reports whether one has changed. The caller holds mu.
func (a *advertiser) update() (changed bool) {
	if a.server.options().NoAdvertise {
		return false
	}
	own, ownWeb := a.server.OwnURLs()
	peers, peersWeb := a.server.host.PeerURLs()
	list, webList := a.merge(own, peers, a.list), a.merge(ownWeb, peersWeb, a.webList)
	changed = !slices.Equal(list, a.list) || !slices.Equal(webList, a.webList)
	a.list, a.webList = list, webList
	return changed
}

// merge joins the server's own addresses and its peers' addresses. It returns nil until there has been a
// peer, because a client that gets no list keeps its configured addresses.
func (a *advertiser) merge(own, peers, before []string) []string {
	var list []string
	if !a.withdrawn {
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

// ConnectURLs returns the addresses that INFO advertises to TCP clients and to WebSocket clients, this server first.
func (s *Server) ConnectURLs() (tcp, web []string) {
	return slices.Clone(s.advertiser.get(false)), slices.Clone(s.advertiser.get(true))
}

// restore sets the lists that an earlier process has sent to the clients. They get an INFO if outdated is set.
func (a *advertiser) restore(list, webList []string, outdated bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.outdated = outdated; !a.server.options().NoAdvertise {
		a.list, a.webList = list, webList
	}
}
