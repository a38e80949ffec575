package command

import (
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"strings"

	"github.com/urfave/cli/v2"

	"shoal/command/cmdline"
	"shoal/node"
	"shoal/node/auth"
	"shoal/node/certs"
)

// webSocketFlags returns the server's WebSocket flags.
func (s *settings) webSocketFlags() []cli.Flag {
	if s.Node.WebSocket != nil {
		s.web = *s.Node.WebSocket
	}
	w := &s.web
	return []cli.Flag{
		&cli.GenericFlag{Category: categoryWeb, Name: "ws_port",
			Usage: "serve clients over WebSocket on this `PORT`, with the certificate of --tlscert", DefaultText: "off", Value: portValue{port: &w.Port}},
		&cli.StringFlag{Category: categoryWeb, Name: "ws_host",
			Usage: "listen for WebSocket clients on this `HOST`", DefaultText: "same as --addr", Value: w.Host, Destination: &w.Host},
		&cli.StringFlag{Category: categoryWeb, Name: "ws_advertise",
			Usage: "advertise this `HOST:PORT` to WebSocket clients", Value: w.Advertise, Destination: &w.Advertise},
		&cli.BoolFlag{Category: categoryWeb, Name: "ws_no_tls",
			Usage: "serve WebSocket without TLS, for example behind a TLS proxy", Value: w.NoTLS, Destination: &w.NoTLS},
		&cli.GenericFlag{Category: categoryWeb, Name: "ws_origins",
			Usage:       "web origins that may connect, such as https://example.com, separated by commas, `ORIGINS`",
			DefaultText: "all", Value: originsValue{&w.AllowedOrigins, new(bool)}},
		&cli.BoolFlag{Category: categoryWeb, Name: "ws_compression",
			Usage: "compress for clients that request it", Value: w.Compression, Destination: &w.Compression},
	}
}

// webSocketFlag returns the flag name for a WebSocket option.
func webSocketFlag(option string) string {
	if option == "allowed_origins" {
		option = "origins"
	}
	return "ws_" + option
}

// applyWebSocketFlags enables WebSocket if any of its options is set.
func (s *settings) applyWebSocketFlags() {
	if !reflect.ValueOf(s.web).IsZero() {
		s.Node.WebSocket = &s.web
	}
}

// prepareWebSocket sets up TLS and authentication for WebSocket clients.
func (s *settings) prepareWebSocket() (err error) {
	w := s.Node.WebSocket
	if w == nil {
		return nil
	}
	files := s.WebSocketTLS
	if files == nil && !w.NoTLS && s.TLS != nil && s.TLS.HasCertificate() {
		// Reuse the client port's TLS settings, except those specific to that port.
		shared := *s.TLS
		shared.HandshakeFirst, shared.HandshakeDelay, shared.AllowPlain, shared.RateLimit = false, 0, false, 0
		files = &shared
	}
	if _, inFile := s.Position("websocket"); files == nil && !w.NoTLS && !inFile {
		return errors.New("--ws_port: there is no certificate, give --tlscert and --tlskey, or --ws_no_tls to serve clients without TLS")
	}
	if w.TLS, err = tlsOptions(files, certs.Load); err != nil {
		return s.withSource(fmt.Errorf("websocket tls: %w", err))
	}
	if !s.HasAuth() && s.WebSocketAuth.User == "" && s.WebSocketAuth.Token == "" {
		return nil
	}
	authConfig := s.WebSocketAuth.For(s.Auth, files != nil && files.VerifyAndMap)
	if reflect.DeepEqual(authConfig, s.Auth) {
		return nil
	}
	users, err := auth.New(authConfig)
	if err != nil {
		return s.withSource(fmt.Errorf("websocket authorization: %w", err))
	}
	// prepare has already logged any warnings about the system user.
	w.Authenticator, err = s.systemUser.addTo(users, s.Node.SystemAccount, slog.New(slog.DiscardHandler))
	return err
}

// originsValue is a list of origins.
type originsValue struct {
	origins *[]string
	given   *bool
}

func (v originsValue) Set(text string) error {
	return cmdline.AppendList(text, v.origins, v.given, func(one string) (string, error) { return one, nil })
}

func (v originsValue) String() string {
	if v.origins == nil {
		return ""
	}
	return strings.Join(*v.origins, ",")
}

// webSocketTLS returns the TLS options of the WebSocket port, or nil.
func webSocketTLS(s *settings) *node.TLSOptions {
	if s.Node.WebSocket == nil {
		return nil
	}
	return s.Node.WebSocket.TLS
}
