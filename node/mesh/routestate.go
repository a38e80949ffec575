package mesh

import (
	"cmp"
	"encoding/json"
	"errors"
	"math"
	"strconv"

	"shoal/node/pubsub"
	"shoal/wire"
)

// RouteState is what the mesh adds to the session of a registered route. It has no secrets.
type RouteState struct {
	Scope pubsub.Scope `state:"1"`
	// Info is the JSON of the peer's last INFO, without nonce and proof.
	Info []byte `state:"2"`
	// Compression is the agreed mode. A relay does the work.
	Compression string `state:"3"`
	// Synchronized is true once the peer's initial interest has arrived. Leaving is true once it has said goodbye.
	Synchronized bool `state:"4"`
	Leaving      bool `state:"5"`
	// Dialed is nil if this server has accepted the route.
	Dialed *TargetState `state:"6"`
}

// TargetState is an address that this server dials. See [target] for the fields.
type TargetState struct {
	Addr       string `state:"1"`
	ID         string `state:"2"`
	Mode       int    `state:"3"`
	Configured bool   `state:"4"`
	Foreign    bool   `state:"5"`
	Vouched    bool   `state:"6"`
}

func (p *target) snapshot() TargetState {
	return TargetState{p.addr, p.id, p.mode, p.configured, p.foreign, p.vouched}
}

// Describe returns the state of a route, or nil if it is not registered.
func Describe(session *pubsub.Session) *RouteState {
	r := session.Handler().(*route)
	if !r.registered.Load() {
		return nil
	}
	info, _ := json.Marshal(withoutProof(r.peer())) // it was decoded from JSON
	s := &RouteState{Scope: r.Scope(), Info: info, Compression: r.compression, Synchronized: r.synced.Load(), Leaving: r.leaving.Load()}
	if r.attempt != nil {
		s.Dialed = new(r.attempt.snapshot())
	}
	return s
}

// RestoreRoute continues a route of another process, between [Mesh.Inherit] and [Mesh.Restore].
func (m *Mesh) RestoreRoute(from pubsub.Inherited, s *RouteState) (*pubsub.Session, error) {
	info := new(wire.ServerInfo)
	if json.Unmarshal(s.Info, info) != nil || info.ID == "" || m.listener == nil || s.Scope.Size < 0 || s.Scope.Size > math.MaxInt32 {
		return nil, errors.New("mesh: invalid state of a route")
	}
	r := &route{mesh: m, authenticated: true, isShoal: isShoal(info), compression: s.Compression}
	r.slot = cmp.Or(s.Scope.Account, strconv.Itoa(s.Scope.Index))
	r.ping.Fire, r.probing.alarm.Fire = r.checkPing, r.checkProbe
	r.remote.Store(info)
	r.registered.Store(true)
	r.synced.Store(s.Synchronized)
	r.leaving.Store(s.Leaving)
	if d := s.Dialed; d != nil {
		r.attempt = &attempt{poolIndex: s.Scope.Index,
			target: target{addr: d.Addr, id: info.ID, mode: d.Mode, configured: d.Configured, foreign: d.Foreign, vouched: d.Vouched}}
		for _, u := range m.options().Cluster.Routes {
			if routeAddress(u) == d.Addr {
				r.attempt.url = u // the password is not part of the state
			}
		}
	}
	if err := r.Restore(m.broker, r, from, s.Scope); err != nil {
		return nil, err
	}
	m.routes.add(r) // a mesh that has not started refuses none
	r.Apply(from.Changes)
	r.serve(r.AwaitTurn)
	return &r.Session, nil
}
