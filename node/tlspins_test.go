package node

import (
	"net/http"
	"strings"
	"testing"

	"github.com/coder/websocket"

	"shoal/node/certs"
	"shoal/node/certs/certtest"
	"shoal/node/transport"
	"shoal/wire/wiretest"
)

// pinning returns a change that accepts only the listed certificates.
func pinning(list ...certtest.Certificate) func(*certs.Files) {
	return func(f *certs.Files) {
		f.Verify = true
		for _, c := range list {
			f.PinnedCerts = append(f.PinnedCerts, c.Pin)
		}
	}
}

func TestReloadEndsClientsWithoutPin(t *testing.T) {
	t.Parallel()
	p := newPKI(t)
	stays, goes := p.issue("stays"), p.issue("goes")
	pinned := p.options(pinning(stays, goes))
	pinned.AllowPlain = true
	n := startWeb(t, Options{TLS: pinned}, func(o *WebSocketOptions) { o.TLS, o.NoTLS = pinned, false })
	overWeb := func(c certtest.Certificate) *wiretest.Conn {
		client := &http.Client{Transport: &http.Transport{TLSClientConfig: p.clientWith(c)}}
		t.Cleanup(client.CloseIdleConnections)
		return webClient(t, n, &websocket.DialOptions{HTTPClient: client}, wiretest.ConnectQuiet)
	}
	remaining := []*wiretest.Conn{dialTLS(t, n, p.clientWith(stays), wiretest.ConnectQuiet), overWeb(stays), dial(t, n, wiretest.ConnectQuiet)}
	leaving := []*wiretest.Conn{dialTLS(t, n, p.clientWith(goes), wiretest.ConnectQuiet), overWeb(goes)}
	for _, c := range append(remaining, leaving...) {
		c.Sync()
	}
	now := p.options(pinning(stays))
	now.AllowPlain = true
	reload(t, n, func(o *Options) {
		web := *o.WebSocket
		o.TLS, web.TLS, o.WebSocket = now, now, &web
	})
	wiretest.Eventually(t, "the clients without a pin are gone", func() bool { return n.clients.Stats().Connections == len(remaining) })
	for _, c := range remaining {
		c.Sync()
	}
	for _, c := range connections(n, ConnectionClosed) {
		if !strings.HasPrefix(c.Reason, string(transport.ReasonTLSHandshake)) {
			t.Errorf("client %d has ended because of %q", c.ID, c.Reason)
		}
	}
}

func TestReloadEndsRoutesWithoutPin(t *testing.T) {
	t.Parallel()
	p := newPKI(t)
	own, good, bad := p.issue("a"), p.issue("b"), p.issue("c")
	pinned := func(list ...certtest.Certificate) *TLSOptions { return p.mutual(own, pinning(list...)) }
	a := startPeer(t, "a", ClusterOptions{TLS: pinned(good, bad)}, nil)
	b := startPeer(t, "b", ClusterOptions{TLS: p.mutual(good, nil)}, []*Node{a})
	c := startPeer(t, "c", ClusterOptions{TLS: p.mutual(bad, nil)}, []*Node{a})
	waitForMesh(t, []*Node{a, b, c})
	toB := a.Routes()[0].ID
	reload(t, a, func(o *Options) { o.Cluster.TLS = pinned(good) })
	wiretest.Eventually(t, "a has no route to c", func() bool { return len(a.Routes()) == 1 })
	if a.Routes()[0].ID != toB {
		t.Error("the route to b was replaced")
	}
}
