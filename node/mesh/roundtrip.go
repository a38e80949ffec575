package mesh

import (
	"context"
	"slices"
)

// RoundTrip pings the routes of an account to a server and waits for the answers. An empty argument stands for all.
// Afterwards the peers know the earlier changes of interest, and their earlier messages have been delivered here.
//
// It gives up on a peer that is silent for half a second, and later calls do not wait for that peer until it responds.
// It reports whether all routes answered. A sink must not call it.
func (m *Mesh) RoundTrip(ctx context.Context, account, serverID string) bool {
	routes := m.routes.to(serverID)
	if serverID == "" {
		routes = m.routes.registered()
	}
	routes = slices.DeleteFunc(routes, func(r *route) bool { return account != "" && !r.Scope().Includes(account) })
	pings := make([]uint64, len(routes))
	for i, r := range routes {
		pings[i] = r.SendPing()
	}
	complete := true
	for i, r := range routes {
		complete = r.AwaitPong(ctx, pings[i]) && complete
	}
	return complete
}
