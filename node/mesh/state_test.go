package mesh

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"shoal/node/auth"
	"shoal/node/certs"
	"shoal/node/pubsub"
	"shoal/node/transport"
	"shoal/wire/wiretest"
)

// detachRoute detaches the oldest route and passes its state through JSON.
func detachRoute(t *testing.T, m *Mesh) (net.Conn, State) {
	t.Helper()
	nc, s, err := m.Detach(t.Context(), m.Routes(false)[0].ID)
	if err != nil {
		t.Fatal(err)
	}
	text, err := json.Marshal(s)
	if err != nil || regexp.MustCompile(`opensesame|"nonce"|"proof"`).Match(text) {
		t.Fatalf("the state is %s, %v", text, err)
	}
	var decoded State
	if err := pubsub.DecodeState(text, &decoded); err != nil {
		t.Fatal(err)
	}
	return nc, decoded
}

// replaceMesh moves all routes to a new mesh with the same ID, and stops the old mesh.
func replaceMesh(t *testing.T, old *Mesh) *Mesh {
	t.Helper()
	next := newMesh(t, *old.options())
	if err := start(t, next, func() {
		for range old.Routes(false) {
			if err := next.Restore(detachRoute(t, old)); err != nil {
				t.Fatal(err)
			}
		}
	}); err != nil {
		t.Fatal(err)
	}
	if err := shutdown(old); err != nil {
		t.Fatal(err)
	}
	return next
}

func TestRestoreWithinMessage(t *testing.T) {
	o := ClusterOptions{Name: "C", Permissions: &RoutePermissions{Export: auth.SubjectRules{Deny: []string{"p.no"}}}}
	m := startPeer(t, "n", o, nil)
	p := joinRoute(t, m, "X")
	p.Send("RS+ $G p.* q 3\r\nRMSG $G x 2\r\nhi\r\nPING\r\nRMSG $G in 5\r\nhe")
	p.Want("PONG\r\n")
	before := m.Routes(true)[0]
	m = replaceMesh(t, m)
	defer p.Conn.Close() // or the shutdown of the new mesh waits for it
	after := m.Routes(true)[0]
	if !after.Start.Equal(before.Start) || after.InMsgs != 1 {
		t.Errorf("got %+v", after)
	}
	after.Start, after.LastActivity = before.Start, before.LastActivity
	if !reflect.DeepEqual(after, before) {
		t.Errorf("got %+v, want %+v", after, before)
	}
	c := dial(t, m, wiretest.ConnectQuiet+"SUB in 1\r\n")
	p.Want("RS+ $G in\r\n")
	p.Send("llo\r\n")
	c.Want(wiretest.Msg("in", "1", "hello"))
	c.Send("PUB p.no 0\r\n\r\nPUB p.yes 0\r\n\r\n")
	p.Want("RMSG $G p.yes | q 0\r\n\r\n")
	p.Sync()
}

// TestRestoreBothEnds replaces first the dialer and then the listener. The connections stay the same.
func TestRestoreBothEnds(t *testing.T) {
	p := newPKI(t)
	for name, o := range map[string]ClusterOptions{
		"generated name": {},
		"pool":           {User: "u", Password: "opensesame", PoolSize: 3},
		"TLS":            {TLS: p.mutual(p.server, nil)},
	} {
		t.Run(name, func(t *testing.T) {
			a := startPeer(t, "a", o, nil)
			b := startPeer(t, "b", o, []*Mesh{a})
			describe := func() (list []string) {
				for _, m := range []*Mesh{a, b} {
					cluster, _ := m.ClusterName()
					for _, r := range m.Routes(false) {
						if r.Synchronized {
							list = append(list, fmt.Sprint(r.ID, r.Start.UnixNano(), r.Solicited, r.Configured, cluster))
						}
					}
				}
				return list
			}
			wiretest.Eventually(t, "all routes are up", func() bool { return len(describe()) == 2*max(1, o.PoolSize) })
			before := describe()
			b = replaceMesh(t, b)
			a = replaceMesh(t, a)
			nodes := []*Mesh{a, b}
			wantFullDelivery(t, nodes, subscribeEverywhere(t, nodes))
			if err := a.Request(t.Context(), b.id, figuresCommand, nil, nil); err != nil {
				t.Error(err)
			}
			if after := describe(); !slices.Equal(after, before) {
				t.Errorf("got %q, want %q", after, before)
			}
		})
	}
}

func TestRestoredRouteIsRedialed(t *testing.T) {
	a, b := startEchoPair(t, secretCluster())
	b = replaceMesh(t, b)
	lost := b.routes.perPeer()[0]
	lost.Cut(&transport.Ending{Reason: transport.ReasonRouteRemoved})
	wiretest.Eventually(t, "there is a new route", func() bool {
		r := b.routes.inSlot(a.id, soleSlot)
		return r != nil && r != lost
	})
}

func TestRestoreNamesInvalidField(t *testing.T) {
	m := startLone(t)
	p := joinRoute(t, m, "X")
	nc, good := detachRoute(t, m)
	joinRoute(t, m, "Y")
	for want, spoil := range map[string]func(*State){
		"Start":               func(s *State) { s.Start = time.Time{} },
		"ServerID is missing": func(s *State) { s.ServerID = "" },
		"ServerID is that":    func(s *State) { s.ServerID = "other" },
		"ClusterName is":      func(s *State) { s.ClusterName = "" },
		`ClusterName "D"`:     func(s *State) { s.ClusterName = "D" },
		"Info.ID is missing":  func(s *State) { s.Info.ID = "" },
		"same Info.ID":        func(s *State) { s.Info.ID = "Y" },
		"Compression":         func(s *State) { s.Compression = CompressionFast },
		"Dialed":              func(s *State) { s.Configured = true },
		"Scope.Index":         func(s *State) { s.Scope.Index = 1 },
		"GossipMode":          func(s *State) { s.GossipMode = 9 },
		"LastRequest":         func(s *State) { s.LastRequest = 1 << 63 },
	} {
		s := good
		spoil(&s)
		wantError(t, m.Restore(nc, s), want)
		if len(m.routes.connections()) != 1 {
			t.Fatalf("%s: a connection is left", want)
		}
	}
	if err := m.Restore(nc, good); err != nil {
		t.Fatal(err)
	}
	p.Sync()
}

func TestDetachErrors(t *testing.T) {
	a, b := startEchoPair(t, ClusterOptions{Compression: CompressionFast})
	id := a.Routes(false)[0].ID
	for id, want := range map[uint64]string{id: "compressed", id + 100: "no route"} {
		_, _, err := a.Detach(t.Context(), id)
		wantError(t, err, want)
	}
	nodes := []*Mesh{a, b}
	wantFullDelivery(t, nodes, subscribeEverywhere(t, nodes))
	if a.Routes(false)[0].ID != id {
		t.Error("the route was replaced")
	}
}

// TestRestoreKeepsRequestNumbers sends commands from the listener to the dialer, which checks them for replays.
func TestRestoreKeepsRequestNumbers(t *testing.T) {
	o := secretCluster()
	o.NoGossip = true // so only b dials
	a, b := startEchoPair(t, o)
	b.HandleRequest("change", true, func(context.Context, string, json.RawMessage) (any, error) { return nil, nil })
	for range 2 {
		if err := a.Request(t.Context(), b.id, "change", nil, nil); err != nil {
			t.Fatal(err)
		}
		a = replaceMesh(t, a)
	}
	if b = replaceMesh(t, b); b.requests.advance(a.id, 2) {
		t.Error("the restored mesh accepts a replay")
	}
}

// TestRestoreUnderOtherOptions changes the options for which a reload would end the route.
func TestRestoreUnderOtherOptions(t *testing.T) {
	p := newPKI(t)
	for name, tt := range map[string]struct {
		before, after ClusterOptions
		want          string
	}{
		"TLS added":    {after: ClusterOptions{TLS: p.mutual(p.server, nil)}, want: "TLSVersion"},
		"TLS removed":  {before: ClusterOptions{TLS: p.mutual(p.server, nil)}, want: "TLSVersion"},
		"pool removed": {before: ClusterOptions{PoolSize: 1}, want: "Scope.Size"},
		"pool resized": {ClusterOptions{PoolSize: 1}, ClusterOptions{PoolSize: 2}, "Scope.Size"},
	} {
		t.Run(name, func(t *testing.T) {
			_, b := startEchoPair(t, tt.before)
			nc, s := detachRoute(t, b)
			defer nc.Close()
			o := *b.options()
			o.Cluster.TLS, o.Cluster.PoolSize = tt.after.TLS, tt.after.PoolSize
			if err := b.Reload(t.Context(), o); err != nil {
				t.Fatal(err)
			}
			wantError(t, b.Restore(nc, s), tt.want)
		})
	}
}

func TestRestoreClosesUnpinnedRoute(t *testing.T) {
	p := newPKI(t)
	_, b := startEchoPair(t, ClusterOptions{TLS: p.mutual(p.server, nil)})
	nc, s := detachRoute(t, b)
	o := *b.options()
	o.Cluster.TLS = p.mutual(p.server, func(f *certs.Files) { f.PinnedCerts = []string{strings.Repeat("0", 64)} })
	if err := errors.Join(b.Reload(t.Context(), o), b.Restore(nc, s)); err != nil {
		t.Fatal(err)
	}
	wiretest.Eventually(t, "the route is closed", func() bool { return len(b.Peers()) == 0 })
}
