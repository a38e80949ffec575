package rollout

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
)

const (
	// requestName is the name of the mesh request that carries a Call.
	requestName = "upgrade"
	// SystemRequest is the last token of the subject on which a system user sends a Call.
	SystemRequest = "UPGRADE"
	// forwardTimeout limits the wait for a peer. A request is lost if the old process has read it just before the pause.
	forwardTimeout = 3 * time.Second
)

// Forward sends a call to the servers that it names, and collects their responses.
func Forward(ctx context.Context, n *node.Node, c Call) (Reply, error) {
	servers := members(n)
	if c.Server != "" || c.IsOrder() {
		s := Reply{servers}.find(c.Server)
		if s == nil {
			return Reply{}, errors.New("there is no route to the server")
		}
		servers = []server{*s}
	}
	ctx, cancel := context.WithTimeout(ctx, forwardTimeout)
	defer cancel()
	var wg sync.WaitGroup
	for i := range servers {
		if s := &servers[i]; s.Kind == "" {
			wg.Go(func() { s.ask(ctx, n, c) })
		}
	}
	wg.Wait()
	return Reply{servers}, nil
}

// HandleSystem is [Forward] for the payload of a [SystemRequest].
func (s *Service) HandleSystem(ctx context.Context, payload []byte) (any, error) {
	var c Call
	if err := json.Unmarshal(payload, &c); err != nil {
		return nil, fmt.Errorf("invalid request: %w", err)
	}
	if c.IsOrder() {
		s.log.Info("shoal upgrade --all, by a system user", "step", fmt.Sprintf("%.20s", c.Verb))
	}
	return Forward(ctx, s.node, c)
}

// members lists the servers of the cluster in the order of a Reply.
func members(n *node.Node) (list []server) {
	for _, p := range n.Mesh().Peers() {
		s := server{ID: p.ID, Name: p.Name}
		if !p.IsShoal {
			s.Kind = kindForeign
		}
		list = append(list, s)
	}
	for _, m := range n.Members() {
		if !m.Self && (m.IsLive() || m.Liveness == membership.Failed) && (Reply{list}).find(m.ID) == nil {
			list = append(list, server{ID: m.ID, Name: m.Name, Kind: kindMissing})
		}
	}
	for _, u := range n.Unreached() {
		list = append(list, server{Name: cmp.Or(u.Name, u.Addr), Kind: kindMissing})
	}
	slices.SortFunc(list, func(a, b server) int { return strings.Compare(a.Name, b.Name) })
	return append(list, server{ID: n.ID(), Name: n.Name()})
}

// ask sends c to the server and stores the response in s.
func (s *server) ask(ctx context.Context, n *node.Node, c Call) {
	var err error
	switch c.Verb {
	case verbDrain:
		err = n.DrainMember(ctx, s.ID, false)
	case verbUndrain:
		err = n.UndrainMember(ctx, s.ID)
	default:
		id, name := s.ID, s.Name
		err = n.Ask(ctx, id, requestName, c, s)
		s.ID, s.Name = id, name
	}
	refusal, refused := errors.AsType[*node.AskError](err)
	switch {
	case refused && !c.IsOrder() && strings.HasPrefix(refusal.Text, "unknown request"):
		s.askOld(ctx, n)
	case refused:
		s.Refusal = refusal.Text
	case err != nil:
		s.Error = err.Error()
	}
}

// askOld describes a server without a Service, as far as draining needs it.
func (s *server) askOld(ctx context.Context, n *node.Node) {
	status, err := n.StatusOf(ctx, s.ID)
	s.Kind, s.Clients, s.Draining = kindOld, int(status.Connections), status.Draining
	if err != nil {
		s.Error = err.Error()
	} else if status.Streams != nil {
		s.Problem = strings.Join(status.Streams.Problems, "; ")
	}
}
