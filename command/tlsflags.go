package command

import (
	"fmt"

	"github.com/urfave/cli/v2"

	"shoal/command/cmdline"
	"shoal/node/certs"
)

// tlsFlags holds the TLS settings of the client port, merged from the file and the flags.
type tlsFlags struct {
	on    bool
	files certs.Files
}

// tlsFlags returns the server's TLS flags.
func (s *settings) tlsFlags() []cli.Flag {
	t := &s.tls
	if s.TLS != nil {
		*t = tlsFlags{true, *s.TLS}
	}
	t.files.AllowPlain = s.AllowPlain
	f := &t.files
	return []cli.Flag{
		&cli.BoolFlag{Category: categoryTLS, Name: "tls",
			Usage: "encrypt client connections; implied by the other TLS flags; --tls=false overrides the configuration file",
			Value: t.on, Destination: &t.on},
		&cli.StringFlag{Category: categoryTLS, Name: "tlscert",
			Usage: "`FILE` with the server's certificate chain", Value: f.CertFile, Destination: &f.CertFile},
		&cli.StringFlag{Category: categoryTLS, Name: "tlskey",
			Usage: "`FILE` with the private key for --tlscert", Value: f.KeyFile, Destination: &f.KeyFile},
		&cli.BoolFlag{Category: categoryTLS, Name: "tlsverify",
			Usage: "require client certificates", Value: f.Verify, Destination: &f.Verify},
		&cli.StringFlag{Category: categoryTLS, Name: "tlscacert",
			Usage: "`FILE` with the CAs that verify client certificates", DefaultText: "system CAs", Value: f.CAFile, Destination: &f.CAFile},
	}
}

// applyTLSFlags copies the TLS flags to Settings.
func (s *settings) applyTLSFlags() {
	t, f := &s.tls, &s.tls.files
	switch {
	case s.TLS != nil && !t.on:
		s.TLS = nil
		s.Auth.MapCertificates = false
	case t.on, f.CertFile != "", f.KeyFile != "", f.CAFile != "", f.Verify:
		if _, inFile := s.Position("tls"); s.TLS == nil || !inFile || f.Verify && !s.TLS.Verify {
			f.AllowPlain = f.AllowPlain && f.HasCertificate() // a flag requests TLS from this server, not from a proxy
		}
		s.TLS = f
	}
}

// tlsError attributes an error of certs.Load to the configuration file or to a flag.
func (s *settings) tlsError(err error) error {
	if _, inFile := s.Position("tls"); inFile {
		if !s.TLS.HasCertificate() && !s.AllowPlain {
			err = fmt.Errorf("%w; behind a proxy that terminates TLS, add allow_non_tls: true", err)
		}
		return s.withSource(fmt.Errorf("tls: %w", err))
	}
	return cmdline.TLSError(err)
}
