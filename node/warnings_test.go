package node

import (
	"crypto/x509"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"shoal/node/certs"
	"shoal/node/certs/certtest"
	"shoal/node/warnings"
	"shoal/wire/wiretest"
)

func TestWarnings(t *testing.T) {
	t.Parallel()
	var log wiretest.Log
	n := startNode(t, Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	logged := func(text string, want int) {
		t.Helper()
		if got := strings.Count(log.String(), text); got != want {
			t.Errorf("the log has %q %d times, want %d", text, got, want)
		}
	}
	n.EndWarning(WarnLogFile, "There is room again")
	logged("There is room again", 0)
	for range 2 {
		n.Warn(WarnLogFile, "The disk is full")
	}
	n.checkWarnings(time.Now().Add(warnings.ReminderInterval / 2))
	logged("The disk is full", 1)
	n.checkWarnings(time.Now().Add(warnings.ReminderInterval + time.Minute))
	logged("The disk is full", 2)
	if err := n.Reload(t.Context(), n.Options()); err != nil {
		t.Fatal(err)
	}
	logged("The disk is full", 3)

	if got := n.Warnings(); len(got) != 1 || got[0] != (Warning{Kind: WarnLogFile, Text: "The disk is full"}) {
		t.Errorf("warnings = %v", got)
	}
	n.EndWarning(WarnLogFile, "There is room again")
	logged("There is room again", 1)
	if got := n.Warnings(); len(got) != 0 {
		t.Errorf("warnings = %v, want none", got)
	}
}

// TestWarningOfIntermediateCertificate uses an intermediate certificate that expires before the server's.
func TestWarningOfIntermediateCertificate(t *testing.T) {
	t.Parallel()
	p := newPKI(t)
	issue := func(name string, days int) (c certtest.Certificate, text string) {
		c, err := p.authority.Issue(name, func(c *x509.Certificate) {
			c.NotBefore, c.NotAfter = time.Now().Add(-time.Hour), time.Now().AddDate(0, 0, days)
		})
		if err != nil {
			t.Fatal(err)
		}
		pem, err := os.ReadFile(c.CertFile)
		if err != nil {
			t.Fatal(err)
		}
		return c, string(pem)
	}
	own, text := issue("own", 200)
	_, next := issue("intermediate", 2)
	if err := os.WriteFile(own.CertFile, []byte(text+next), 0o600); err != nil {
		t.Fatal(err)
	}
	n := startNode(t, Options{TLS: p.options(func(f *certs.Files) { f.CertFile, f.KeyFile = own.CertFile, own.KeyFile })})
	if w := n.Warnings(); len(w) != 1 || !strings.HasPrefix(w[0].Text, "The certificate for clients (CN=intermediate) expires on ") {
		t.Errorf("the warnings are %q", w)
	}
}

func TestWarningOfCertificates(t *testing.T) {
	t.Parallel()
	p := newPKI(t)
	valid := func(name string, from, to time.Duration) *TLSOptions {
		c, err := p.authority.Issue(name, func(c *x509.Certificate) { c.NotBefore, c.NotAfter = time.Now().Add(from), time.Now().Add(to) })
		if err != nil {
			t.Fatal(err)
		}
		return p.options(func(f *certs.Files) { f.CertFile, f.KeyFile = c.CertFile, c.KeyFile })
	}
	const day = 24 * time.Hour
	n := startNode(t, Options{TLS: valid("a", -day, day), WebSocket: &WebSocketOptions{Port: RandomPort, TLS: valid("b", -day, 15*day)}})
	want := func(texts ...string) {
		t.Helper()
		got := n.Warnings()
		if len(got) != len(texts) {
			t.Errorf("the warnings are %q, want %q", got, texts)
			return
		}
		for i, text := range texts {
			if !strings.Contains(got[i].Text, text) {
				t.Errorf("the warnings are %q, want %q", got, texts)
			}
		}
	}
	want("The certificate for clients (CN=a) expires on ")
	n.checkWarnings(time.Now().Add(2 * day))
	want("The certificate for clients (CN=a) has expired on ", "The certificate for WebSocket clients (CN=b) expires on ")

	o := n.Options()
	o.TLS = valid("a", day, 30*day)
	if err := n.Reload(t.Context(), o); err != nil {
		t.Fatal(err)
	}
	want("The certificate for clients (CN=a) is not valid before ")
	o.TLS = valid("a", -day, 30*day)
	if err := n.Reload(t.Context(), o); err != nil {
		t.Fatal(err)
	}
	want()
}
