package rollout

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"time"

	"shoal/command/upgrade"
	"shoal/node"
	"shoal/node/httpapi"
	"shoal/node/jetstream"
)

// reservationTime is how long a server stays reserved after the last call of a rollout. A new process starts without
// a reservation, but a second rollout needs all servers, and the others keep theirs.
const reservationTime = 15 * time.Second

// Service executes the calls that reach a server.
type Service struct {
	node     *node.Node
	upgrader upgrade.Upgrader
	log      *slog.Logger
	ctx      context.Context
	cancel   context.CancelFunc
	upgrades sync.WaitGroup

	mu      sync.Mutex // guards the fields below, and orders the start of an upgrade with Close
	running bool       // a call of Upgrade has not returned yet
	rollout string     // the holder of the reservation
	entry   string     // the name of its entry server
	expires time.Time
}

// Serve lets peers upgrade this server. They must prove the cluster password, as for a drain.
func Serve(n *node.Node, u upgrade.Upgrader, log *slog.Logger) *Service {
	s := &Service{node: n, upgrader: u, log: log}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	n.Mesh().HandleRequest(requestName, true, s.handle)
	return s
}

// Close cancels an upgrade that a peer has started, and waits for it.
func (s *Service) Close() {
	s.mu.Lock()
	s.cancel()
	s.mu.Unlock()
	s.upgrades.Wait()
}

// Reserved reports whether a rollout is under way in the cluster.
func (s *Service) Reserved() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Now().Before(s.expires)
}

func (s *Service) handle(_ context.Context, from string, body json.RawMessage) (any, error) {
	var c Call
	if err := json.Unmarshal(body, &c); err != nil {
		return nil, fmt.Errorf("invalid request: %w", err)
	}
	if err := s.reserve(from, &c); err != nil {
		return nil, err
	}
	switch c.Verb {
	case verbRelease:
		return nil, nil
	case verbStatus:
		return s.describe(&c)
	case verbStart:
		return nil, s.start(from, &c)
	}
	return nil, fmt.Errorf("this version of shoal does not know the step %.40q", c.Verb)
}

// reserve takes, renews or ends the reservation. It fails if another rollout holds it.
func (s *Service) reserve(from string, c *Call) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch now := time.Now(); {
	case c.Rollout != s.rollout && now.Before(s.expires):
		return fmt.Errorf("another shoal upgrade --all is running at %s, wait until it is done", s.entry)
	case c.Verb == verbRelease:
		s.expires = time.Time{}
	case c.Rollout != "":
		s.rollout, s.entry, s.expires = c.Rollout, from, now.Add(reservationTime)
	}
	return nil
}

// start begins an upgrade in the background, unless c is a repetition.
func (s *Service) start(from string, c *Call) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	status, err := s.status(c.Request.File)
	switch {
	case err != nil:
		return err
	case s.running || status.Attempts != c.Attempts:
		return nil
	case status.Obstacle != "":
		return errors.New(status.Obstacle)
	case s.ctx.Err() != nil:
		return errors.New("the server is stopping")
	}
	s.log.Info("Asked to upgrade", "by", from, "file", status.Path, "check", c.Request.Check)
	s.running = true
	s.upgrades.Go(func() {
		// The caller finds the outcome in the status.
		if _, err := s.upgrader.Upgrade(s.ctx, c.Request); err != nil {
			s.log.Warn("The upgrade has failed", "err", err)
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.running = false
	})
	return nil
}

func (s *Service) isRunning() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.running
}

// describe returns the response to verbStatus.
func (s *Service) describe(c *Call) (server, error) {
	status, err := s.status(c.Request.File)
	status.Upgrading = status.Upgrading || s.isRunning()
	stats := s.node.Stats()
	self := server{
		Process: status, Clients: int(stats.Connections), SlowConsumers: stats.SlowConsumers + stats.SlowRoutes,
		Draining: s.node.Draining(), Problem: problemOf(s.node),
	}
	for _, r := range s.node.Routes() {
		if r.Synchronized && r.Silent.IsZero() {
			self.Routes++
		}
	}
	if c.CountHTTP {
		all, _ := s.node.Connections(node.ConnectionQuery{})
		for i := range all {
			if all[i].Name == httpapi.ClientName {
				self.HTTPClients++
			}
		}
	}
	return self, err
}

// problemOf returns why a node or its streams are not ready, or "".
func problemOf(n *node.Node) string {
	js := n.JetStream()
	switch {
	case !n.Ready():
		return "it does not know yet what its peers subscribe to"
	case js == nil || errors.Is(js.Err(), jetstream.ErrOtherServer):
		return ""
	}
	if err := js.Err(); err != nil {
		return err.Error()
	}
	c := js.Cluster()
	if c == nil {
		return ""
	}
	if err := c.Health(); err != nil {
		return err.Error()
	}
	report := c.Report()
	return strings.Join(report.Condition().Problems, "; ")
}
