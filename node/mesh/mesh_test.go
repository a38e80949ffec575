package mesh

import (
	"strings"
	"testing"
	"time"

	"shoal/wire/wiretest"
)

func TestNewNamesInvalidField(t *testing.T) {
	m := newMesh(t, Options{})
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
		o := *m.options()
		spoil(&o)
		_, err := New(m.broker, m.host, o)
		for _, err := range []error{err, m.Reload(t.Context(), o)} {
			if err == nil || !strings.Contains(err.Error(), field) {
				t.Errorf("%s: got %v", field, err)
			}
		}
	}
}

func TestStuckAcceptLoop(t *testing.T) {
	m := startLone(t)
	stuck := func() bool { return m.Stuck(time.Now().Add(time.Hour)) }
	if stuck() {
		t.Fatal("an idle loop is stuck")
	}
	m.routes.mu.Lock()
	defer m.routes.mu.Unlock()
	nc, err := testNet.DialContext(t.Context(), "tcp", m.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	wiretest.Eventually(t, "the loop is stuck", stuck)
}
