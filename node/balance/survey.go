package balance

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"shoal/membership"
	"shoal/node"
	"shoal/node/auth"
)

// The requests between balancers.
const (
	statusRequest = "balance-status" // a statusQuery, answered with a status
	noticeRequest = "balance-notice" // a notice, answered with the keys of the clients that have arrived
	orderRequest  = "balance"
)

// statusQuery asks a server for its status.
type statusQuery struct {
	// Movable asks for status.Movable, which takes a look at every client.
	Movable bool `json:"movable,omitempty"`
}

// status is what a server reports about itself.
type status struct {
	Clients   int `json:"clients"`
	Free      int `json:"free"`
	Movable   int `json:"movable,omitempty"`
	HashSlots int `json:"hash_slots"`
	// Excluded says why the server takes no part.
	Excluded string `json:"excluded,omitempty"`
	// Claimed is set while it drains, upgrades or leaves.
	Claimed bool `json:"claimed,omitempty"`
}

func (s status) load() load { return load{s.Clients, s.Free} }

// tooOld is status.Excluded for a server that has no balancer.
const tooOld = "its program cannot balance"

// server is a live member with its status.
type server struct {
	status
	id, name string
	// urls and webURLs are its addresses for clients, except those that this server advertises too.
	urls, webURLs []string
}

type servers []server

// included returns the servers that take part.
func (all servers) included() servers {
	return slices.DeleteFunc(slices.Clone(all), func(s server) bool { return s.Excluded != "" })
}

func (all servers) loads() loads {
	list := make(loads, len(all))
	for i, s := range all {
		list[i] = s.load()
	}
	return list
}

// each calls f for all servers at once, and returns the first error.
func (all servers) each(f func(i int, s *server) error) error {
	errs := make([]error, len(all))
	var wg sync.WaitGroup
	for i := range all {
		wg.Go(func() { errs[i] = f(i, &all[i]) })
	}
	wg.Wait()
	return cmp.Or(errs...)
}

// exclusion returns why this server takes no part, or "".
func (b *Balancer) exclusion() string {
	switch {
	case !b.enabled():
		return "balance is off"
	case b.node.Options().Cluster.NoAdvertise:
		return "no_advertise is set"
	}
	return ""
}

func (b *Balancer) answerStatus(_ context.Context, _ string, body json.RawMessage) (any, error) {
	var q statusQuery
	if err := json.Unmarshal(body, &q); err != nil {
		return nil, err
	}
	n := b.node
	s := status{Clients: n.Clients().Stats().Connections, HashSlots: auth.HashSlots(), Excluded: b.exclusion(), Claimed: n.Claimed()}
	s.Claimed = s.Claimed || b.Hold != nil && b.Hold()
	if n.Accepting() {
		s.Free = max(0, n.MaxClients()-n.MaxClients()/10-s.Clients) // new clients need room too
	}
	if q.Movable {
		s.Movable = len(b.movable(time.Now()))
	}
	return s, nil
}

// checkMembers returns an error if gossip shows that the cluster is changing.
func checkMembers(members []membership.Member) error {
	for i := range members {
		switch m := &members[i]; {
		case m.Liveness == membership.Suspect:
			return fmt.Errorf("%s is suspected to have failed", m.Name)
		case !m.IsLive():
		case m.State == membership.Joining:
			return fmt.Errorf("%s is starting", m.Name)
		case m.State != membership.Active:
			return fmt.Errorf("%s is draining or leaving", m.Name)
		}
	}
	return nil
}

// survey asks all live members for their status. An error says why no client may move now.
func (b *Balancer) survey(ctx context.Context, q statusQuery) (servers, error) {
	members := b.node.Members()
	if err := checkMembers(members); err != nil {
		return nil, err
	}
	var all servers
	for _, m := range members {
		if m.IsLive() {
			all = append(all, server{id: m.ID, name: m.Name})
		}
	}
	own, ownWeb := b.node.Clients().OwnURLs()
	for _, p := range b.node.Mesh().Peers() {
		if i := slices.IndexFunc(all, func(s server) bool { return s.id == p.ID }); i >= 0 {
			all[i].urls, all[i].webURLs = without(p.ClientURLs, own), without(p.WebSocketURLs, ownWeb)
		}
	}
	return all, all.each(func(_ int, s *server) error {
		var refused *node.AskError
		switch err := b.node.Ask(ctx, s.id, statusRequest, q, &s.status); {
		case errors.As(err, &refused) && strings.HasPrefix(refused.Text, "unknown request"):
			s.Excluded = tooOld
		case err != nil:
			return fmt.Errorf("cannot ask %s: %w", s.name, err)
		case s.Claimed:
			return fmt.Errorf("%s is being upgraded or drained", s.name)
		case s.Excluded == "" && s.id != b.node.ID() && len(s.urls) == 0:
			s.Excluded = "it advertises no address of its own"
		}
		return nil
	})
}

// without returns the addresses that are not in own. An address that two servers share is a load balancer.
func without(urls, own []string) []string {
	return slices.DeleteFunc(slices.Clone(urls), func(u string) bool { return slices.Contains(own, u) })
}
