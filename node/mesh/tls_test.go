package mesh

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"strings"
	"testing"
	"time"

	"shoal/membership"
	"shoal/node/certs"
	"shoal/node/certs/certtest"
	"shoal/node/transport"
	"shoal/wire/wiretest"
)

// mutual returns cluster TLS options with the given certificate.
func (p *pki) mutual(c certtest.Certificate, tune func(*certs.Files)) *transport.TLSOptions {
	p.t.Helper()
	f := certs.Files{CertFile: c.CertFile, KeyFile: c.KeyFile, CAFile: p.authority.CAFile}
	if tune != nil {
		tune(&f)
	}
	s, err := certs.LoadMutual(f)
	if err != nil {
		p.t.Fatal(err)
	}
	return &transport.TLSOptions{Config: s.Config, MapUser: f.VerifyAndMap, CheckKnownURLs: f.CheckKnownURLs, PinnedCerts: s.Pins()}
}

// TestMeshTLS forms meshes over TLS 1.2 and 1.3, also with a password and with compression.
func TestMeshTLS(t *testing.T) {
	t.Parallel()
	p := newPKI(t)
	for name, cluster := range map[string]ClusterOptions{
		"routes":     {},
		"password":   secretCluster(),
		"compressed": {Compression: CompressionFast},
	} {
		for _, version := range []string{"1.2", "1.3"} {
			t.Run(name+version, func(t *testing.T) {
				cluster.TLS = p.mutual(p.server, func(f *certs.Files) { f.MinVersion = version })
				if version == "1.2" {
					config := cluster.TLS.Config().Clone()
					config.MaxVersion = tls.VersionTLS12
					cluster.TLS = &transport.TLSOptions{Config: func() *tls.Config { return config }}
				}
				var nodes []*Mesh
				for i := range 3 {
					nodes = append(nodes, startPeer(t, fmt.Sprintf("n%d", i), cluster, nodes[:min(i, 1)]))
				}
				waitForMesh(t, nodes)
				wantFullDelivery(t, nodes, subscribeEverywhere(t, nodes))
				for _, m := range nodes {
					for _, r := range m.routes.registered() {
						if state := r.TLS(); state == nil || !r.peer().TLSRequired || !r.peer().TLSVerify {
							t.Errorf("route from %s to %s: %+v", m.host.Name(), r.peer().Name, state)
						}
					}
				}
			})
		}
	}
}

func TestGossipTLS(t *testing.T) {
	t.Parallel()
	p := newPKI(t)
	cluster := ClusterOptions{TLS: p.mutual(p.server, nil), GossipProfile: membership.Local}
	nodes := []*Mesh{startPeer(t, "n0", cluster, nil)}
	cluster.Join = []string{nodes[0].Addr().String()}
	for i := range 2 {
		nodes = append(nodes, startPeer(t, fmt.Sprintf("n%d", i+1), cluster, nil))
	}
	waitForMesh(t, nodes)
	wantFullDelivery(t, nodes, subscribeEverywhere(t, nodes))
	for _, m := range nodes {
		wiretest.Eventually(t, m.host.Name()+" sees three members", func() bool { return len(m.members.list()) == 3 })
	}
}

// TestRouteTLSRefused checks the log for incompatible TLS settings.
func TestRouteTLSRefused(t *testing.T) {
	t.Parallel()
	p, others := newPKI(t), newPKI(t)
	elsewhere, err := p.authority.Issue("elsewhere", func(c *x509.Certificate) {
		c.DNSNames, c.IPAddresses = []string{"elsewhere.example"}, nil
	})
	if err != nil {
		t.Fatal(err)
	}
	fits := p.mutual(p.server, nil)
	for _, test := range []struct {
		name             string
		listener, dialer *transport.TLSOptions
		reason           string // expected in the dialer's log
	}{
		{"plain dials TLS", fits, nil, "if its cluster has TLS, this one needs it as well"},
		{"TLS dials plain", nil, fits, "the other side does not use TLS"},
		{"other authority", fits, others.mutual(others.server, nil), "certificate signed by unknown authority"},
		{"other name", p.mutual(elsewhere, nil), fits, "cannot validate certificate for 127.0.0.1"},
		{"not pinned", p.mutual(p.server, nil), p.mutual(p.server, func(f *certs.Files) {
			f.PinnedCerts = []string{elsewhere.Pin}
		}), "not among the pinned ones; its hash is " + p.server.Pin},
	} {
		t.Run(test.name, func(t *testing.T) {
			listener := startPeer(t, "a", ClusterOptions{TLS: test.listener}, nil)
			var log wiretest.Log
			d := startNode(t, Options{ServerName: "d", Logger: slog.New(slog.NewTextHandler(&log, nil)), Cluster: ClusterOptions{
				Host: "127.0.0.1", Port: transport.RandomPort, NoGossip: true, TLS: test.dialer,
				Routes: []*url.URL{routeURL(listener)}, ReadyTimeout: 1,
			}})
			wiretest.Eventually(t, "the log says "+test.reason, func() bool { return strings.Contains(log.String(), test.reason) })
			if len(d.Routes(false)) > 0 || len(listener.Routes(false)) > 0 {
				t.Error("there is a route")
			}
		})
	}
}

// TestRouteTLSNames dials addresses whose certificates are for the names of the cluster.
func TestRouteTLSNames(t *testing.T) {
	t.Parallel()
	p := newPKI(t)
	named, err := p.authority.Issue("named", func(c *x509.Certificate) {
		c.DNSNames, c.IPAddresses = []string{"localhost", "n1.example"}, nil
	})
	if err != nil {
		t.Fatal(err)
	}
	cluster := ClusterOptions{Name: "C", TLS: p.mutual(named, nil)}
	nodes := []*Mesh{startPeer(t, "n0", cluster, nil)}
	_, port, err := net.SplitHostPort(nodes[0].Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	cluster.Routes = []*url.URL{{Scheme: "tls", Host: "localhost:" + port}}
	for i := range 2 {
		// These two discover each other by IP address.
		nodes = append(nodes, startPeer(t, fmt.Sprintf("n%d", i+1), cluster, nil))
	}
	waitForMesh(t, nodes)
}

// TestProofTLS checks that a proof is bound to its TLS connection.
func TestProofTLS(t *testing.T) {
	t.Parallel()
	key := []byte("key")
	plain, _ := proofs(key, "a", "d", "A", "D", "C", "")
	one, _ := proofs(key, "a", "d", "A", "D", "C", "one")
	other, _ := proofs(key, "a", "d", "A", "D", "C", "other")
	if string(plain) == string(one) || string(one) == string(other) {
		t.Error("the proof does not depend on the connection")
	}
	p := newPKI(t)
	cluster := secretCluster()
	cluster.TLS = p.mutual(p.server, nil)
	nodes := []*Mesh{startPeer(t, "a", cluster, nil)}
	nodes = append(nodes, startPeer(t, "b", cluster, nodes))
	waitForMesh(t, nodes)
	ours, theirs := nodes[0].routes.perPeer()[0], nodes[1].routes.perPeer()[0]
	a, err := tlsBinding(ours.TLS())
	if err != nil {
		t.Fatal(err)
	}
	if b, err := tlsBinding(theirs.TLS()); err != nil || a != b || a == "" {
		t.Errorf("the sides bind their proofs to %q and %q, %v", a, b, err)
	}
}

// TestRouteCertificates authenticates peers by their certificates.
func TestRouteCertificates(t *testing.T) {
	t.Parallel()
	p := newPKI(t)
	issue := func(name string, hosts ...string) certtest.Certificate {
		c, err := p.authority.Issue(name, func(c *x509.Certificate) { c.DNSNames = hosts })
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	member, host, stranger := issue("member"), issue("host", "*.example"), issue("stranger", "else.where")
	both := func(f *certs.Files) { f.VerifyAndMap, f.CheckKnownURLs = true, true }
	for name, test := range map[string]struct {
		listener func(*certs.Files)
		dialer   certtest.Certificate
		user     string // the listener's user
		password string
		own      string // the dialer's password; "-" means no credentials
		join     bool
	}{
		"named":                       {func(f *certs.Files) { f.VerifyAndMap = true }, member, "CN=member", "", "", true},
		"named, with a password":      {func(f *certs.Files) { f.VerifyAndMap = true }, member, "CN=member", "s3cret", "s3cret", true},
		"named, without the password": {func(f *certs.Files) { f.VerifyAndMap = true }, member, "CN=member", "s3cret", "-", true},
		"not named":                   {func(f *certs.Files) { f.VerifyAndMap = true }, stranger, "CN=member", "s3cret", "s3cret", false},
		"a host of routes":            {func(f *certs.Files) { f.CheckKnownURLs = true }, host, "", "", "", true},
		"another host":                {func(f *certs.Files) { f.CheckKnownURLs = true }, stranger, "", "", "", false},
		"named or a host, named":      {both, member, "CN=member", "", "", true},
		"named or a host, a host":     {both, host, "CN=member", "", "", true},
		"neither":                     {both, stranger, "CN=member", "", "", false},
	} {
		t.Run(name, func(t *testing.T) {
			var log wiretest.Log
			listener := startNode(t, Options{ServerName: "a", Logger: slog.New(slog.NewTextHandler(&log, nil)), Cluster: ClusterOptions{
				Name: "C", Host: "127.0.0.1", Port: transport.RandomPort, NoGossip: true, User: test.user, Password: test.password,
				TLS:    p.mutual(p.server, test.listener),
				Routes: []*url.URL{{Scheme: "tls", Host: "b.example:1"}}, ReadyTimeout: 1,
			}})
			cluster := ClusterOptions{Name: "C", TLS: p.mutual(test.dialer, nil), User: test.user, Password: test.own}
			if test.own == "-" {
				cluster.User, cluster.Password = "", ""
			}
			dialer := startPeer(t, "d", cluster, nil)
			// A discovered server must pass the certificate rules too.
			listener.targets.addHeard(time.Now(), dialer.id, dialer.Addr().String(), gossipDefault, false)
			listener.wakeDialer()
			if !test.join {
				wiretest.Eventually(t, "the log says why it is refused", func() bool { return strings.Contains(log.String(), "would be refused here") })
			}
			dialer.targets.addConfigured(routeURL(listener))
			dialer.wakeDialer()
			if test.join {
				wiretest.Eventually(t, "there is a route", func() bool { return len(listener.Routes(false)) == 1 && len(dialer.Routes(false)) == 1 })
				return
			}
			wiretest.Eventually(t, "the log says why not", func() bool { return strings.Contains(log.String(), "its certificate neither names the user") })
			if len(listener.Routes(false)) > 0 {
				t.Error("there is a route")
			}
			// The dialer may have registered the route before the refusal arrived.
			wiretest.Eventually(t, "the other side has no route either", func() bool { return len(dialer.Routes(false)) == 0 })
		})
	}
	for want, cluster := range map[string]ClusterOptions{
		"cluster.tls: verify_and_map: it needs the user": {TLS: p.mutual(p.server, func(f *certs.Files) { f.VerifyAndMap = true })},
		"cluster.tls: verify_cert_and_check_known_urls: it needs host names": {
			TLS: p.mutual(p.server, func(f *certs.Files) { f.CheckKnownURLs = true }), Join: []string{"127.0.0.1"}},
	} {
		cluster.Port = transport.RandomPort
		cluster = cluster.WithDefaults(DefaultRoutePing)
		if err := cluster.Validate(); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

// pki holds the certificates for one test.
type pki struct {
	t         testing.TB
	authority *certtest.Authority
	server    certtest.Certificate
}

func newPKI(t testing.TB) *pki {
	t.Helper()
	a, err := certtest.New(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	p := &pki{t: t, authority: a}
	p.server = p.issue("server")
	return p
}

func (p *pki) issue(name string) certtest.Certificate {
	p.t.Helper()
	c, err := p.authority.Issue(name, nil)
	if err != nil {
		p.t.Fatal(err)
	}
	return c
}
