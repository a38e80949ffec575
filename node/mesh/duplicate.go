package mesh

import (
	"errors"
	"fmt"
	"net"
	"strconv"
	"time"

	"shoal/node/transport"
	"shoal/wire"
)

// Two servers of a cluster must not have one name. When they meet, the newer one ends, once each has shown the other
// that it belongs to the cluster. nats-servers and older shoal nodes do not say when they were started: they are refused.

// tellsAge reports whether a server has said when it was started, by which two with one name decide who stays.
func tellsAge(info *wire.ServerInfo) bool { return isShoal(info) && info.Shoal.Started > 0 }

// errSameName is why a server is refused that has the name of this one.
var errSameName = errors.New("the name of this one")

// duplicateName refuses a server that has the name of this one. Both dial each other, and again if somebody starts the
// other one again, so that is logged here, and seldom.
func (r *route) duplicateName(info *wire.ServerInfo) error {
	n := r.mesh
	host, port := routeAddressOf(info, r.IP())
	err := fmt.Errorf("the server at %s has %w, %q", net.JoinHostPort(host, strconv.Itoa(port)), errSameName, n.name)
	if !n.failed.Load() && n.strangerLines.Allow(time.Now(), err.Error()) {
		n.log.Error("Refused a server: " + err.Error() + ". Give one of them another")
	}
	e := &transport.Ending{Reason: transport.ReasonDuplicateName, Text: "Duplicate server name " + strconv.Quote(n.name), Err: err}
	if r.attempt == nil {
		// A nats-server comes back at once.
		e.Delay = n.peerFailures.RecordFailure(r.IP(), time.Now())
	}
	return e
}

// belongs reports whether a peer belongs to the cluster for sure: it has shown that it knows the password. Where there is
// none, its certificate has to do, or that it is on this machine.
func (r *route) belongs(o *ClusterOptions) bool {
	if o.wantsPassword() {
		return r.proof.proven
	}
	return o.TLS != nil || isLoopback(r.IP())
}

// isOlder reports whether a server was started before this one, as both sides see it.
func (r *route) isOlder(info *wire.ServerInfo) bool {
	own := r.mesh.start.UnixMilli()
	return info.Shoal.Started < own || info.Shoal.Started == own && info.ID < r.mesh.id
}

// DuplicateNameError says that a node stops because an older one has its name.
type DuplicateNameError struct {
	Name       string
	Own, Other string // cluster addresses
}

// Error implements error.
func (e *DuplicateNameError) Error() string {
	return "name: " + strconv.Quote(e.Name) + " is the name of the server at " + e.Other + " already, give this one at " +
		e.Own + " another"
}
