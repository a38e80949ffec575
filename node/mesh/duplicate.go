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

// Server names must be unique in a cluster. If two authenticated servers have the same name, the newer one
// stops. A nats-server or an older shoal node sends no start time, and is refused instead.

// hasStartTime reports whether info includes the server's start time.
func hasStartTime(info *wire.ServerInfo) bool { return isShoal(info) && info.Shoal.Started > 0 }

// errSameName refuses a server with the same name as this one.
var errSameName = errors.New("the name of this one")

// duplicateName refuses a server with the same name. The log is throttled, because both sides dial and the
// other server may be restarted.
func (r *route) duplicateName(info *wire.ServerInfo) error {
	m := r.mesh
	host, port := routeAddressOf(info, r.IP())
	err := fmt.Errorf("the server at %s has %w, %q", net.JoinHostPort(host, strconv.Itoa(port)), errSameName, m.name)
	if !m.failed.Load() && m.refusalLog.Allow(time.Now(), err.Error()) {
		m.log.Error("Refused a server: " + err.Error() + ". Give one of them another")
	}
	e := &transport.Ending{Reason: transport.ReasonDuplicateName, Text: "Duplicate server name " + strconv.Quote(m.name), Err: err}
	if r.attempt == nil {
		// The delay slows down nats-server, which retries at once.
		e.Delay = m.logins.RecordFailure(r.IP(), time.Now())
	}
	return e
}

// isProvenMember reports whether the peer knows the password. Without a password, TLS or a loopback address
// is enough.
func (r *route) isProvenMember(o *ClusterOptions) bool {
	if o.requiresPassword() {
		return r.proof.proven
	}
	return o.TLS != nil || isLoopback(r.IP())
}

// isOlder reports whether a server started before this one. The ID breaks a tie, so both sides agree.
func (r *route) isOlder(info *wire.ServerInfo) bool {
	own := r.mesh.start.UnixMilli()
	return info.Shoal.Started < own || info.Shoal.Started == own && info.ID < r.mesh.id
}

// DuplicateNameError reports that a server stops because an older server has its name.
type DuplicateNameError struct {
	Name       string
	Own, Other string // cluster addresses
}

// Error implements error.
func (e *DuplicateNameError) Error() string {
	return "name: " + strconv.Quote(e.Name) + " is the name of the server at " + e.Other + " already, give this one at " +
		e.Own + " another"
}
