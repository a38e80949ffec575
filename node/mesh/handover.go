package mesh

import (
	"crypto/hmac"
	"fmt"
	"net"
	"os"
	"syscall"
	"time"

	"shoal/membership"
	"shoal/node/auth"
	"shoal/node/transport"
)

// State is the part of a mesh's state that belongs to no route.
type State struct {
	// ClusterName is the agreed name. ClusterConfigured is false if it is generated.
	ClusterName       string `state:"1"`
	ClusterConfigured bool   `state:"2"`
	// LastRequest is the number of this server's last request. PeerRequests has those of the peers, against replays.
	LastRequest  uint64            `state:"3"`
	PeerRequests map[string]uint64 `state:"4"`
	Targets      []TargetState     `state:"5"`
	// Gossip is nil without gossip. LocalGossip is set if it stays on this machine.
	Gossip      *membership.Snapshot `state:"6"`
	LocalGossip bool                 `state:"7"`
	Ready       bool                 `state:"8"`
	// Negotiated and Login tell whether the routes were made under other options. Login is a keyed digest.
	Negotiated string `state:"9"`
	Login      []byte `state:"10"`
	Restricted bool   `state:"11"`
}

// negotiated describes the options that only a new handshake can change.
func (o *ClusterOptions) negotiated() string {
	return fmt.Sprint(o.TLS != nil, " ", o.Compression, " ", o.PoolSize)
}

func (o *ClusterOptions) login(key []byte) []byte {
	if o.User == "" && o.Password == "" {
		return nil
	}
	return auth.Digest(key, o.User, o.Password)
}

// Snapshot describes the mesh for [Mesh.Restore]. key is a random secret, which must be kept apart from the state.
func (m *Mesh) Snapshot(key []byte) *State {
	o := &m.options().Cluster
	s := &State{Ready: m.Ready(), Negotiated: o.negotiated(), Login: o.login(key), Restricted: o.Permissions != nil}
	s.ClusterName, s.ClusterConfigured = m.cluster.get()
	s.LastRequest, s.PeerRequests = m.requests.numbers()
	for _, p := range m.targets.all() {
		if p.id != "" && !m.targets.hasStopped(p.id) {
			s.Targets = append(s.Targets, p.snapshot())
		}
	}
	if c := m.Membership(); c != nil {
		s.Gossip, s.LocalGossip = c.Snapshot(), m.members.local
	}
	return s
}

// IsResponding reports whether a peer waits for the response to a request.
func (m *Mesh) IsResponding() bool { return len(m.requests.slots) > 0 }

// Listeners returns the sockets for [Mesh.Inherit]. Each may be nil.
func (m *Mesh) Listeners() (tcp, udp syscall.Conn) {
	if tcp, _ = m.listener.(syscall.Conn); m.Membership() != nil {
		udp, _ = m.members.packets.(syscall.Conn)
	}
	return tcp, udp
}

// Inherit is [Mesh.Listen] with the sockets of another process. Each may be nil.
func (m *Mesh) Inherit(tcp, udp *os.File) error {
	if tcp == nil {
		return nil
	}
	port, err := transport.InheritPort(tcp)
	if err != nil {
		return err
	}
	listener, _ := port.Listen() // it listens already
	if m.setListener(listener); udp != nil {
		m.members.packets, err = net.FilePacketConn(udp)
	}
	return err
}

// Restore continues from the snapshot of another process, after the routes and before [Mesh.Start]. The options decide
// about the routes as in a reload.
func (m *Mesh) Restore(s *State, key []byte) {
	m.inherited, m.members.predecessor, m.members.local = s, s.Gossip, s.LocalGossip
	m.cluster.restore(s.ClusterName, s.ClusterConfigured)
	m.requests.restore(s.LastRequest, s.PeerRequests)
	now, o := time.Now(), &m.options().Cluster
	for _, r := range m.routes.connections() {
		if _, other := m.routes.register(r); other != nil {
			r.End(&transport.Ending{Reason: transport.ReasonDuplicateRoute})
		}
		m.engine.Alarms.Set(&r.ping, now.Add(m.options().FirstPing))
		m.targets.markConnected(r.peer().ID)
		m.routes.fillPool(r)
	}
	for _, p := range s.Targets {
		m.targets.addDiscovered(now, p.ID, p.Addr, p.Mode, p.Foreign, p.Vouched)
	}
	m.endOutdatedRoutes(s.Negotiated != o.negotiated(), !hmac.Equal(s.Login, o.login(key)))
	if s.Ready {
		m.readiness.markReady()
	}
}

// resume tells the peers of inherited routes what the upgrade may have changed.
func (m *Mesh) resume() {
	if p := m.options().Cluster.Permissions; p != nil || m.inherited.Restricted {
		m.applyPermissions(p)
	} else {
		m.Announce()
	}
}

// Abandon is [Mesh.Close] without a goodbye, because another process is this server now. It leaves the routes alone.
func (m *Mesh) Abandon() {
	if m.listener != nil {
		m.listener.Close()
	}
	m.routes.refuse(&transport.Ending{Reason: transport.ReasonServerShutdown})
	m.streams.close()
	m.members.close()
	m.streams.handlers.Wait()
}
