package pubsub

import (
	"runtime"
	"strings"
	"testing"
	"time"
	"weak"

	"shoal/wire/wiretest"
)

func TestRouteWriteDeadlineFallsBack(t *testing.T) {
	b := newBroker(t, Options{RouteWriteDeadline: time.Second})
	reload(t, b, func(o *Options) { o.RouteWriteDeadline = 0 })
	if got, want := b.limits.route.Load().WriteDeadline, b.options().WriteDeadline; got != want {
		t.Errorf("routes have a write deadline of %v, want %v", got, want)
	}
}

// TestReloadFreesOldAccounts checks that clients do not keep the compiled imports and mappings of older options.
func TestReloadFreesOldAccounts(t *testing.T) {
	b := newBroker(t, Options{Accounts: []AccountOptions{
		{Name: "A", Exports: []Export{{Subject: "out.>"}, {Subject: "ask", Service: true}}},
		{
			Name:     "B",
			Imports:  []Import{{Account: "A", Subject: "out.>", To: "in.>"}, {Account: "A", Subject: "ask", Service: true}},
			Mappings: []Mapping{{Subject: "x", Destinations: []MappedTo{{Subject: "y", Weight: 100}}}},
		},
	}})
	p, _ := dial(t, b, `CONNECT {"verbose":false,"user":"B"}`+"\r\nSUB in.> 1\r\n"+strings.Repeat("PUB x 0\r\n\r\nPUB ask r 0\r\n\r\n", 2))
	p.Sync()
	old := weak.Make(b.accounts.get("B").config.Load())
	reload(t, b, func(*Options) {})
	wiretest.Eventually(t, "the old configuration is freed", func() bool {
		runtime.GC()
		return old.Value() == nil
	})
}
