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

// Between the servers of a cluster TLS comes before anything else, and both sides verify each other.

// encrypt carries out the handshake of TLS, if the cluster has it.
func (r *route) encrypt() error {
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

// dialConfig returns the settings for a connection to a server of the cluster. Where only the IP address
// of a server is known, because gossip or a peer has told of it, its certificate may be for that, or for
// one of the names by which servers of the cluster are configured.
func (n *Mesh) dialConfig(t *transport.TLSOptions, addr string) *tls.Config {
	config := t.Config().Clone()
	if config.ServerName != "" {
		return config
	}
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		host = addr
	}
	config.ServerName = host
	names := n.options().Cluster.hostNames()
	if net.ParseIP(host) == nil || len(names) == 0 {
		return config
	}
	config.ServerName = names[0]
	if config.InsecureSkipVerify {
		return config
	}
	config.InsecureSkipVerify = true // crypto/tls knows one name only; what follows verifies instead
	roots := config.RootCAs
	config.VerifyConnection = func(state tls.ConnectionState) error {
		return verifyAny(state.PeerCertificates, roots, append(names, host))
	}
	return config
}

// verifyAny checks that a chain of certificates leads to an authority and is for one of the names.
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

// certificateDecides reports whether the certificate of a peer that connects says if it belongs to the cluster.
func (o *ClusterOptions) certificateDecides() bool {
	return o.TLS != nil && (o.TLS.MapUser || o.TLS.CheckKnownURLs)
}

// recognize reports whether a certificate says that a peer belongs to the cluster.
func (o *ClusterOptions) recognize(cert *x509.Certificate) bool {
	switch {
	case cert == nil:
		return false
	case o.TLS.MapUser && o.User != "" && auth.CertificateIdentifies(cert, o.User):
		return true
	}
	return o.TLS.CheckKnownURLs && slices.ContainsFunc(o.hostNames(), func(name string) bool { return cert.VerifyHostname(name) == nil })
}

// hostNames returns the names, rather than IP addresses, by which servers of the cluster are configured.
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

// binding returns what is the same on both sides of an encrypted connection, and nowhere else. It is empty
// if the connection is not encrypted.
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
