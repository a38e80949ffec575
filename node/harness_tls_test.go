package node

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"io"
	"net"
	"os"
	"testing"

	"shoal/node/certs"
	"shoal/node/certs/certtest"
	"shoal/wire"
	"shoal/wire/wiretest"
)

// pki holds the certificates of one test.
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

// mutual returns cluster TLS options with the certificate c.
func (p *pki) mutual(c certtest.Certificate, tune func(*certs.Files)) *TLSOptions {
	p.t.Helper()
	f := certs.Files{CertFile: c.CertFile, KeyFile: c.KeyFile, CAFile: p.authority.CAFile, Timeout: wiretest.Timeout}
	if tune != nil {
		tune(&f)
	}
	s, err := certs.LoadMutual(f)
	if err != nil {
		p.t.Fatal(err)
	}
	return NewTLSOptions(s)
}

func (p *pki) issue(name string) certtest.Certificate {
	p.t.Helper()
	c, err := p.authority.Issue(name, nil)
	if err != nil {
		p.t.Fatal(err)
	}
	return c
}

// options returns TLS options with the server certificate. If tune is not nil, it changes the settings first.
func (p *pki) options(tune func(*certs.Files)) *TLSOptions {
	p.t.Helper()
	f := certs.Files{CertFile: p.server.CertFile, KeyFile: p.server.KeyFile, CAFile: p.authority.CAFile, Timeout: wiretest.Timeout}
	if tune != nil {
		tune(&f)
	}
	s, err := certs.Load(f)
	if err != nil {
		p.t.Fatal(err)
	}
	return NewTLSOptions(s)
}

// client returns a client's TLS configuration. If name is not empty, it includes a new certificate for that
// name.
func (p *pki) client(name string) *tls.Config {
	p.t.Helper()
	text, err := os.ReadFile(p.authority.CAFile)
	if err != nil {
		p.t.Fatal(err)
	}
	config := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "127.0.0.1"}
	config.RootCAs.AppendCertsFromPEM(text)
	if name != "" {
		c := p.issue(name)
		pair, err := tls.LoadX509KeyPair(c.CertFile, c.KeyFile)
		if err != nil {
			p.t.Fatal(err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config
}

// clientWith returns the TLS configuration of a client with the certificate c.
func (p *pki) clientWith(c certtest.Certificate) *tls.Config {
	p.t.Helper()
	pair, err := tls.LoadX509KeyPair(c.CertFile, c.KeyFile)
	if err != nil {
		p.t.Fatal(err)
	}
	config := p.client("")
	config.Certificates = []tls.Certificate{pair}
	return config
}

// dialPlain connects without TLS and returns the INFO.
func dialPlain(t testing.TB, n *Node) (net.Conn, wire.ServerInfo) {
	t.Helper()
	nc := dialRaw(t, n)
	return nc, readInfo(t, nc)
}

// readInfo reads INFO byte by byte, so that it consumes no later data.
func readInfo(t testing.TB, r io.Reader) wire.ServerInfo {
	t.Helper()
	var line []byte
	for b := make([]byte, 1); !bytes.HasSuffix(line, []byte("\n")); line = append(line, b...) {
		if _, err := io.ReadFull(r, b); err != nil {
			t.Fatalf("INFO: %v after %q", err, line)
		}
	}
	var info wire.ServerInfo
	if err := json.Unmarshal(bytes.TrimPrefix(line, []byte("INFO ")), &info); err != nil {
		t.Fatalf("%v in %q", err, line)
	}
	return info
}

// dialTLS connects as most clients do, with the TLS handshake after INFO.
func dialTLS(t testing.TB, n *Node, config *tls.Config, send string) *wiretest.Conn {
	t.Helper()
	nc, info := dialPlain(t, n)
	if !info.TLSRequired && !info.TLSAvailable {
		t.Fatalf("INFO does not offer TLS: %+v", info)
	}
	return wrapConn(t, tls.Client(nc, config), send)
}

// wrapConn is like wiretest.Open for a connection whose INFO has been read.
func wrapConn(t testing.TB, nc net.Conn, send string) *wiretest.Conn {
	t.Helper()
	p := &wiretest.Conn{T: t, Conn: nc, Reader: bufio.NewReaderSize(nc, 64<<10)}
	p.Send(send)
	return p
}
