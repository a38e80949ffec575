package node

import (
	"strings"
	"testing"

	"shoal/node/auth"
	"shoal/wire/wiretest"
)

// clusterWithPermissions returns the options of a cluster with route permissions.
func clusterWithPermissions(imports, exports auth.SubjectRules) ClusterOptions {
	return ClusterOptions{Name: "C", Permissions: &RoutePermissions{Import: imports, Export: exports}}
}

func TestRouteImports(t *testing.T) {
	t.Parallel()
	n := startPeer(t, "n", clusterWithPermissions(auth.SubjectRules{Allow: []string{"a.>"}, Deny: []string{"a.no"}}, auth.SubjectRules{}), nil)
	c := dial(t, n, wiretest.ConnectQuiet+"SUB a.x 1\r\nSUB a.no 2\r\nSUB b 3\r\nSUB a.no q 4\r\n")
	c.Sync()
	p := joinRoute(t, n, "X", "RS+ $G a.x")
	for _, step := range []struct{ send, want string }{
		{"SUB a.y q 5\r\n", "RS+ $G a.y q 1\r\n"},
		{"UNSUB 5\r\n", "RS- $G a.y q\r\n"},
		{"SUB b q 6\r\n", ""},
		{"SUB a.* 7\r\n", "RS+ $G a.*\r\n"},
		{"UNSUB 2\r\nUNSUB 3\r\n", ""},
		{"SUB a.no 8\r\nSUB b 9\r\n", ""},
	} {
		c.Send(step.send)
		c.Sync()
		p.Want(step.want)
		p.Sync()
	}
	// A message that the peer sends anyway is delivered.
	p.Send("RMSG $G b 2\r\nhi\r\n")
	c.Want(wiretest.Msg("b", "9", "hi"))
	c.Send("PUB a.no 2\r\nhi\r\n")
	got := []string{c.Line(), c.Line(), c.Line(), c.Line()}
	if text := strings.Join(got, " "); !strings.Contains(text, "MSG a.no 8 2") || !strings.Contains(text, "MSG a.no 7 2") {
		t.Errorf("clients of the node got %s", text)
	}
}

func TestRouteExports(t *testing.T) {
	t.Parallel()
	n := startPeer(t, "n", clusterWithPermissions(auth.SubjectRules{}, auth.SubjectRules{Allow: []string{"a.>"}, Deny: []string{"a.no"}}), nil)
	c := dial(t, n, wiretest.ConnectQuiet+"SUB reply 1\r\n")
	c.Sync()
	p := joinRoute(t, n, "X", "RS+ $G reply")
	p.Send("RS+ $G a.x\r\nRS+ $G a.no\r\nRS+ $G b\r\nRS+ $G b q 2\r\nRS+ $G a.*\r\nRS+ $G a.> q 1\r\nRS- $G b\r\n")
	p.Sync()
	for _, subject := range []string{"a.no", "b"} {
		for range 3 { // later messages use the cache
			c.Send("PUB " + subject + " reply 2\r\nhi\r\n")
			c.Want(noResponders("reply 1", subject))
		}
	}
	c.Sync()
	c.Send("PUB a.y 2\r\nhi\r\n")
	p.Want("RMSG $G a.y | q 2\r\nhi\r\n")
	p.Sync()
}

func TestRoutePermissionsReload(t *testing.T) {
	t.Parallel()
	n := startLone(t)
	c := dial(t, n, wiretest.ConnectQuiet+"SUB in.a 1\r\nSUB in.b 2\r\n")
	c.Sync()
	p := joinRoute(t, n, "X", "RS+ $G in.a", "RS+ $G in.b")
	p.Send("RS+ $G out.a\r\nRS+ $G out.b\r\n")
	p.Sync()
	waitForInterest(t, n, 2)
	reload(t, n, func(o *Options) {
		o.Cluster.Permissions = clusterWithPermissions(auth.SubjectRules{Allow: []string{"in.a"}}, auth.SubjectRules{Allow: []string{"out.a"}}).Permissions
	})
	p.Want("RS- $G in.b\r\n")
	if info := p.Line(); !strings.Contains(info, `"import":{"allow":["in.a"]},"export":{"allow":["out.a"]}`) {
		t.Errorf("the peer received %s", info)
	}
	waitForInterest(t, n, 1)
	c.Send("PUB out.b 2\r\nhi\r\nPUB out.a 2\r\nhi\r\n")
	p.Want("RMSG $G out.a 2\r\nhi\r\n")
	reload(t, n, func(o *Options) { o.Cluster.Permissions = nil })
	p.Want("RS+ $G in.b\r\n")
	if info := p.Line(); !strings.HasPrefix(info, "INFO") || strings.Contains(info, "port\":{") {
		t.Errorf("the peer received %s", info)
	}
	p.Send("RS+ $G out.b\r\n")
	p.Sync()
	c.Send("PUB out.b 2\r\nhi\r\n")
	p.Want("RMSG $G out.b 2\r\nhi\r\n")
}

// TestInterestIsRepeated checks that a peer that widens its exports receives the interest that it may have
// ignored.
func TestInterestIsRepeated(t *testing.T) {
	t.Parallel()
	n := startLone(t)
	c := dial(t, n, wiretest.ConnectQuiet+"SUB a 1\r\nSUB b 2\r\n")
	c.Sync()
	p := joinRoute(t, n, "X", "RS+ $G a", "RS+ $G b")
	for _, step := range []struct{ exports, want string }{
		{`{"allow":["a"]}`, ""},
		{`{"allow":["a"]}`, ""},
		{`{"allow":["b"]}`, "RS+ $G b\r\n"},
		{`{"allow":["a..b", "> >", ""],"deny":["> >", "*"]}`, "RS+ $G a\r\n"},
		{`{}`, "RS+ $G a\r\nRS+ $G b\r\n"},
		{`{"allow":["a"]}`, ""},
	} {
		p.Send(`INFO {"server_id":"X","server_name":"X","cluster":"C","export":` + step.exports + "}\r\n")
		if len(step.want) > len("RS+ $G a\r\n") { // in any order
			if lines := []string{p.Line(), p.Line()}; lines[0] == lines[1] {
				t.Errorf("the peer received %s twice", lines[0])
			}
		} else {
			p.Want(step.want)
		}
		p.Sync()
	}
	if r := n.Routes()[0]; r.Export == nil || r.Export.Allow[0] != "a" || r.Import != nil {
		t.Errorf("the peer is shown with %+v", r)
	}
}

// TestRoutePermissionsOfMesh checks that a reload on one node is enough to change permissions between shoal
// nodes.
func TestRoutePermissionsOfMesh(t *testing.T) {
	t.Parallel()
	nodes := startMesh(t, 2)
	c := dial(t, nodes[0], wiretest.ConnectQuiet+"SUB a 1\r\nSUB b 2\r\n")
	c.Sync()
	waitForInterest(t, nodes[1], 2)
	reload(t, nodes[1], func(o *Options) {
		o.Cluster.Permissions = clusterWithPermissions(auth.SubjectRules{}, auth.SubjectRules{Deny: []string{"b"}}).Permissions
	})
	waitForInterest(t, nodes[1], 1)
	reload(t, nodes[1], func(o *Options) { o.Cluster.Permissions = nil })
	waitForInterest(t, nodes[1], 2)
}

func TestRoutePermissionsAreChecked(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		p    *RoutePermissions
		want string
	}{
		{clusterWithPermissions(auth.SubjectRules{Allow: []string{"a..b"}}, auth.SubjectRules{}).Permissions, "cluster.permissions: import allow: \"a..b\" is not a subject"},
		{clusterWithPermissions(auth.SubjectRules{}, auth.SubjectRules{Deny: []string{"a q"}}).Permissions, "cluster.permissions: export deny: \"a q\" is not a subject"},
	} {
		err := Options{Cluster: ClusterOptions{Port: RandomPort, Permissions: tt.p}}.Validate()
		if err == nil || !strings.HasPrefix(err.Error(), tt.want) {
			t.Errorf("got %v, want %s", err, tt.want)
		}
	}
}

// TestBounceWithPermissions checks that export permissions apply to bounced messages.
func TestBounceWithPermissions(t *testing.T) {
	t.Parallel()
	n := startPeer(t, "n", clusterWithPermissions(auth.SubjectRules{}, auth.SubjectRules{Deny: []string{"a.no"}}), nil)
	from, other := joinRoute(t, n, "X"), joinRoute(t, n, "Y")
	from.Line() // INFO about Y
	other.Send("RS+ $G a.* q 1\r\n")
	other.Sync()
	from.Send("RMSG $G a.no | q 2\r\nhi\r\nRMSG $G a.yes | q 2\r\nhi\r\n")
	from.Sync()
	other.Want("RMSG $G a.yes | q 2\r\nhi\r\n")
	other.Sync()
}
