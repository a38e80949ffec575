package node

import (
	"bytes"
	"crypto/x509"
	"fmt"
	"strings"
	"time"

	"shoal/node/certs"
)

// expiryNotice is how long before a certificate expires the node starts to warn. It allows for holidays.
const expiryNotice = 14 * 24 * time.Hour

// Certificate is a leaf or intermediate certificate that the node presents.
type Certificate struct {
	Use string // the port: clients, routes or websocket
	*x509.Certificate
}

// Certificates returns the certificates that the node presents, ordered by Use. It omits root certificates,
// because the other side ignores them.
func (o *Options) Certificates() []Certificate {
	web := o.WebSocket
	if web == nil {
		web = &WebSocketOptions{}
	}
	var list []Certificate
	for _, port := range []struct {
		use string
		tls *TLSOptions
	}{{"clients", o.TLS}, {"routes", o.Cluster.TLS}, {"websocket", web.TLS}} {
		if port.tls == nil {
			continue
		}
		for _, c := range port.tls.Config().Certificates {
			for i, der := range c.Certificate {
				parsed, err := x509.ParseCertificate(der)
				if err == nil && (i == 0 || !bytes.Equal(parsed.RawIssuer, parsed.RawSubject)) {
					list = append(list, Certificate{port.use, parsed})
				}
			}
		}
	}
	return list
}

// Problem describes a certificate that is not yet valid, has expired or expires soon. Otherwise it returns
// "".
func (c *Certificate) Problem(now time.Time) string {
	switch begin, end := c.NotBefore, c.NotAfter; {
	case now.Before(begin):
		return fmt.Sprintf("is not valid before %s UTC, others will refuse it", begin.UTC().Format(time.DateTime))
	case now.After(end):
		return fmt.Sprintf("has expired on %s UTC, others will refuse it", end.UTC().Format(time.DateTime))
	case end.Sub(now) < expiryNotice:
		return fmt.Sprintf("expires on %s UTC, renew it and reload", end.UTC().Format(time.DateTime))
	}
	return ""
}

// checkCertificates updates the warnings about the validity periods of certificates.
func (n *Node) checkCertificates(now time.Time) {
	all := n.options().Certificates()
	for _, port := range []struct{ use, kind, name string }{
		{"clients", WarnClientCertificate, "The certificate for clients"},
		{"routes", WarnRouteCertificate, "The certificate for routes"},
		{"websocket", WarnWebSocketCertificate, "The certificate for WebSocket clients"},
	} {
		var problems []string
		for _, c := range all {
			if p := c.Problem(now); c.Use == port.use && p != "" {
				problems = append(problems, fmt.Sprintf("%s (%s) %s", port.name, c.Subject, p))
			}
		}
		if len(problems) > 0 {
			n.warn(Warning{Kind: port.kind, Text: strings.Join(problems, "; ")}, now)
		} else {
			n.EndWarning(port.kind, port.name+" is no longer close to expiry")
		}
	}
}

// NewTLSOptions returns the options for certificates from [certs.Load], or for a cluster from
// [certs.LoadMutual].
func NewTLSOptions(s *certs.Source) *TLSOptions {
	f := s.Files()
	return &TLSOptions{
		Config:         s.Config,
		Timeout:        f.Timeout,
		HandshakeFirst: f.HandshakeFirst,
		HandshakeDelay: f.HandshakeDelay,
		AllowPlain:     f.AllowPlain,
		MapUser:        f.VerifyAndMap,
		CheckKnownURLs: f.CheckKnownURLs,
		PinnedCerts:    s.Pins(),
		RateLimit:      f.RateLimit,
	}
}
