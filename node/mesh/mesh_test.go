package mesh

import (
	"strings"
	"testing"
	"time"

	"shoal/wire/wiretest"
)

func TestNewNamesInvalidField(t *testing.T) {
	n := newMesh(t, Options{})
	for field, spoil := range map[string]func(*Options){
		"ID":                 func(o *Options) { o.ID = "" },
		"Start":              func(o *Options) { o.Start = time.Time{} },
		"SystemAccount":      func(o *Options) { o.SystemAccount = "" },
		"MaxPayload":         func(o *Options) { o.MaxPayload = 0 },
		"MaxPingsOut":        func(o *Options) { o.MaxPingsOut = 0 },
		"AuthTimeout":        func(o *Options) { o.AuthTimeout = 0 },
		"MaxUnauthenticated": func(o *Options) { o.MaxUnauthenticated = -1 },
		"FirstPing":          func(o *Options) { o.FirstPing = -1 },
		"IdlePing":           func(o *Options) { o.IdlePing = -1 },
		"pool_size":          func(o *Options) { o.Cluster.PoolSize = -1 },
	} {
		o := *n.options()
		spoil(&o)
		_, err := New(n.broker, n.host, o)
		for _, err := range []error{err, n.Reload(t.Context(), o)} {
			if err == nil || !strings.Contains(err.Error(), field) {
				t.Errorf("%s: got %v", field, err)
			}
		}
	}
}

func TestStuckAcceptLoop(t *testing.T) {
	n := startLone(t)
	stuck := func() bool { return n.Stuck(time.Now().Add(time.Hour)) }
	if stuck() {
		t.Fatal("an idle loop is stuck")
	}
	n.routes.mu.Lock()
	defer n.routes.mu.Unlock()
	nc, err := testNet.DialContext(t.Context(), "tcp", n.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	wiretest.Eventually(t, "the loop is stuck", stuck)
}
