package mesh

import (
	"fmt"
	"reflect"

	"shoal/node/auth"
	"shoal/wire"
)

// RoutePermissions restrict by subject the interest that servers exchange. They have no rules for queue
// groups.
type RoutePermissions struct {
	// Import selects the local subscriptions that are announced to peers, and so the messages that peers
	// send.
	Import auth.SubjectRules
	// Export selects the subscriptions of peers that are accepted, and so the messages that peers get.
	Export auth.SubjectRules
}

// check returns an error for the first invalid rule.
func (p *RoutePermissions) check() error {
	if p == nil {
		return nil
	}
	if err := p.Import.Check(); err != nil {
		return fmt.Errorf("import %w", err)
	}
	if err := p.Export.Check(); err != nil {
		return fmt.Errorf("export %w", err)
	}
	return nil
}

// rules compiles Import as publish rules and Export as subscribe rules. It returns nil if everything is
// allowed.
func (p *RoutePermissions) rules() *auth.Rules {
	if p == nil {
		return nil
	}
	return auth.NewRules(&auth.Permissions{Publish: p.Import, Subscribe: p.Export})
}

// Announced returns the permissions as INFO carries them. nil means unrestricted.
func (p *RoutePermissions) Announced() (imports, exports *wire.SubjectPermission) {
	of := func(r auth.SubjectRules) *wire.SubjectPermission {
		if r.Allow == nil && r.Deny == nil {
			return nil
		}
		return &wire.SubjectPermission{Allow: r.Allow, Deny: r.Deny}
	}
	if p == nil {
		return nil, nil
	}
	return of(p.Import), of(p.Export)
}

// applyPermissions applies new permissions and announces them to all peers.
func (m *Mesh) applyPermissions(p *RoutePermissions) {
	m.broker.RestrictRoutes(p.rules())
	// A peer that sees wider exports resends the interest that was ignored before.
	for _, r := range m.routes.registered() {
		r.SendLine(m.routeInfo(r).Append(nil))
	}
}

// updatePermissions records the peer's permissions from a later INFO, and resends interest that it may have
// ignored.
func (r *route) updatePermissions(info *wire.ServerInfo) {
	was := r.peer()
	now := *was
	now.Import, now.Export = info.Import, info.Export
	r.remote.Store(&now)
	if was.Export == nil || reflect.DeepEqual(was.Export, now.Export) {
		return
	}
	p := RoutePermissions{Export: auth.SubjectRules{Allow: was.Export.Allow, Deny: was.Export.Deny}}
	if rules := p.rules(); rules != nil { // otherwise the peer ignored nothing
		r.Resend(rules)
	}
}
