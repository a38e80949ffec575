package mesh

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"slices"
	"strings"

	"shoal/membership"
	"shoal/node/auth"
	"shoal/node/transport"
)

// On the cluster port, TLS starts before INFO, and both sides verify each other.

// startTLS runs the TLS handshake, if the cluster uses TLS.
func (r *route) startTLS() error {
	t := r.mesh.options().Cluster.TLS
	if t == nil {
		return nil
	}
	config, side := t.Config(), tls.Server
	if r.attempt != nil {
		config, side = r.mesh.dialConfig(t, r.attempt.addr), tls.Client
	}
	if err := r.StartTLS(t, config, side); err != nil {
		return err
	}
	if r.EndUnpinned(r.mesh.options().Cluster.TLS) {
		return r.Ending() // a reload came during the handshake
	}
	return nil
}

// dialConfig returns the TLS configuration for dialing addr. Gossip and peers announce IP addresses. For
// those, the certificate may name either the IP address or any configured host of the cluster.
func (m *Mesh) dialConfig(t *transport.TLSOptions, addr string) *tls.Config {
	config := t.Config().Clone()
	if config.ServerName != "" {
		return config
	}
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		host = addr
	}
	config.ServerName = host
	names := m.options().Cluster.hostNames()
	if net.ParseIP(host) == nil || len(names) == 0 {
		return config
	}
	config.ServerName = names[0]
	if config.InsecureSkipVerify {
		return config
	}
	config.InsecureSkipVerify = true // crypto/tls checks only one name; VerifyConnection replaces its check
	roots := config.RootCAs
	config.VerifyConnection = func(state tls.ConnectionState) error {
		return verifyAny(state.PeerCertificates, roots, append(names, host))
	}
	return config
}

// verifyAny checks that a certificate chain leads to one of the roots and is valid for one of the names.
func verifyAny(chain []*x509.Certificate, roots *x509.CertPool, names []string) error {
	intermediates := x509.NewCertPool()
	for _, c := range chain[1:] {
		intermediates.AddCert(c)
	}
	leaf := chain[0]
	if _, err := leaf.Verify(x509.VerifyOptions{Roots: roots, Intermediates: intermediates}); err != nil {
		return err
	}
	for _, name := range names {
		if leaf.VerifyHostname(name) == nil {
			return nil
		}
	}
	return fmt.Errorf("the certificate is for none of %s: %w", strings.Join(names, ", "), leaf.VerifyHostname(names[len(names)-1]))
}

// authenticatesByCertificate reports whether a dialer's certificate decides if it belongs to the cluster.
func (o *ClusterOptions) authenticatesByCertificate() bool {
	return o.TLS != nil && (o.TLS.MapUser || o.TLS.CheckKnownURLs)
}

// acceptsCertificate reports whether a certificate identifies a server of the cluster.
func (o *ClusterOptions) acceptsCertificate(cert *x509.Certificate) bool {
	switch {
	case cert == nil:
		return false
	case o.TLS.MapUser && o.User != "" && auth.CertificateIdentifies(cert, o.User):
		return true
	}
	return o.TLS.CheckKnownURLs && slices.ContainsFunc(o.hostNames(), func(name string) bool { return cert.VerifyHostname(name) == nil })
}

// hostNames returns the hosts in Routes and Join, except IP addresses.
func (o *ClusterOptions) hostNames() []string {
	var names []string
	add := func(name string) {
		if name != "" && net.ParseIP(name) == nil {
			names = append(names, name)
		}
	}
	for _, u := range o.Routes {
		add(u.Hostname())
	}
	for _, seed := range o.Join {
		add(membership.SeedHost(seed))
	}
	return names
}

// tlsBinding returns a value that only the two ends of a TLS connection share, or "" without TLS.
func tlsBinding(state *tls.ConnectionState) (string, error) {
	if state == nil {
		return "", nil
	}
	material, err := state.ExportKeyingMaterial("EXPORTER-shoal-cluster-password", nil, 32)
	if err != nil {
		return "", fmt.Errorf("bind the proof to the connection: %w", err)
	}
	return string(material), nil
}
