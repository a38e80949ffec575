package command

import (
	"bytes"
	"crypto/x509"
	"fmt"
	"time"

	"shoal/node"
	"shoal/node/config"
)

// tlsPort holds the TLS options of a port and their name in the configuration file.
type tlsPort struct {
	name string
	tls  *node.TLSOptions
}

// tlsPorts returns the ports that support TLS, always in the same order.
func (s *settings) tlsPorts() []tlsPort {
	return []tlsPort{{"tls", s.Node.TLS}, {"cluster.tls", s.Node.Cluster.TLS}, {"websocket.tls", webSocketTLS(s)}}
}

// changedCertificates reports the ports whose certificates or authorities have changed, even if the file
// names have not.
func changedCertificates(old, next *settings) (changes []config.Change) {
	before := old.tlsPorts()
	for i, now := range next.tlsPorts() {
		was := before[i].tls
		if was == nil || now.tls == nil {
			continue
		}
		if !bytes.Equal(certificateBytes(was), certificateBytes(now.tls)) {
			changes = append(changes, config.Change{Option: now.name + " (certificates)"})
		}
		if !authorities(was).Equal(authorities(now.tls)) {
			changes = append(changes, config.Change{Option: now.name + " (authorities)"})
		}
	}
	return changes
}

// certificateBytes returns the node's own certificates as bytes, for comparison.
func certificateBytes(t *node.TLSOptions) []byte {
	var all []byte
	for _, c := range t.Config().Certificates {
		all = append(all, bytes.Join(c.Certificate, nil)...)
	}
	return all
}

// authorities returns the pool that verifies peer certificates, or nil for the system pool.
func authorities(t *node.TLSOptions) *x509.CertPool { return t.Config().ClientCAs }

// certificateWarnings returns a warning for each certificate that is invalid now or expires soon. These are
// not errors, because clients that skip verification can still connect.
func (s *settings) certificateWarnings(now time.Time) (warnings []string) {
	options := map[string]string{"clients": "tls", "routes": "cluster.tls", "websocket": "websocket.tls"}
	for _, c := range s.Node.Certificates() {
		if problem := c.Problem(now); problem != "" {
			warnings = append(warnings, s.withSource(fmt.Errorf("%s: the certificate of %q %s", options[c.Use], c.Subject, problem)).Error())
		}
	}
	return warnings
}
