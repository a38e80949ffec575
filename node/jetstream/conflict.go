package jetstream

import (
	"cmp"
	"fmt"
	"slices"
	"sync/atomic"

	"shoal/streams"
	"shoal/streams/catalog"
	"shoal/streams/link"
)

// conflicts names the other servers that would answer the same messages as this one. While there is one, the
// service serves no account. Its replicas go on.
type conflicts struct {
	natsServer atomic.Pointer[string] // has JetStream
	twin       atomic.Pointer[string] // runs on a copy of this store
	logged     string                 // belongs to Run
}

// describe returns the reason for the pause, or "".
func (c *conflicts) describe() string {
	if name := c.natsServer.Load(); name != nil {
		return fmt.Sprintf("Streams are paused while %s is connected with JetStream enabled, because %v; "+
			"stop that server, or disable its JetStream", *name, ErrOtherServer)
	}
	if name := c.twin.Load(); name != nil {
		return fmt.Sprintf("Streams are paused while %s is connected, because %v", *name, link.ErrDuplicate)
	}
	return ""
}

// GiveWay names a connected nats-server with JetStream, or is called with "" if there is none. A service with streams
// pauses until that server is gone. One without streams stops, so that it does not take over when that server restarts.
func (s *Service) GiveWay(server string) { s.setConflict(&s.conflicts.natsServer, server) }

func (s *Service) setConflict(kind *atomic.Pointer[string], server string) {
	name := &server
	if server == "" {
		name = nil
	}
	if old := kind.Swap(name); (old == nil) != (name == nil) {
		select {
		case s.reloads <- make(chan struct{}):
		default: // the waiting reload will see it
		}
	}
}

// checkConflicts reports whether the accounts must not be served. Only Run calls it.
func (s *Service) checkConflicts() bool {
	if name := s.conflicts.natsServer.Load(); name != nil && !s.hasStreams() {
		s.Stop(fmt.Errorf("%s has JetStream enabled too, and %w; "+
			"enable it on just one kind of server, whose streams all clients can then use, and restart this server", *name, ErrOtherServer))
		return true
	}
	reason := s.conflicts.describe()
	switch reason {
	case s.conflicts.logged:
	case "":
		s.log.Info("Streams are served again")
	default:
		s.log.Error(reason)
	}
	s.conflicts.logged = reason
	return reason != ""
}

func (s *Service) hasStreams() bool {
	c := s.Cluster()
	return c != nil && len(c.Accounts()) > 0 || slices.ContainsFunc(s.engine.Replicas(), func(r *streams.Replica) bool {
		return r.Group() != catalog.GroupID && len(r.Streams()) > 0
	})
}

// checkTwin pauses the service while another server has its identity. Both would acknowledge the publishes to
// streams with one replica, and only one of the stores can stay.
func (c *clustered) checkTwin() {
	twin := ""
	for _, p := range c.cluster.Hub().Peers() {
		if p.Node == c.cluster.ID() && p.Err == link.ErrDuplicate {
			twin = cmp.Or(p.Name, p.Server)
		}
	}
	c.setConflict(&c.conflicts.twin, twin)
}

// Warnings explains why a running service does not serve some or all streams of its cluster.
func (s *Service) Warnings() (list []string) {
	if reason := s.conflicts.describe(); reason != "" {
		return []string{reason}
	}
	if c := s.Cluster(); c != nil {
		for _, name := range c.Accounts() {
			if s.account(name) == nil {
				list = append(list, unservedText(name))
			}
		}
	}
	return list
}

func unservedText(account string) string {
	return "The account " + account + " has no jetstream key on this server, so its streams are offline while this server " +
		"leads them; configure the account in the same way on all servers"
}
