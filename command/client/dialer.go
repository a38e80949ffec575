package client

import (
	"crypto/tls"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/urfave/cli/v2"

	"shoal/command/console"
)

// Dialer gives the connection flags to a command that takes the URL of any NATS server as an argument.
type Dialer struct {
	client      *client
	creds, nkey string
}

// NewDialer returns a Dialer whose timeout suits large responses.
func NewDialer(std console.Streams) *Dialer {
	return &Dialer{client: &client{Streams: std, timeout: 10 * time.Second}}
}

// Flags returns the flags, which write to d.
func (d *Dialer) Flags() []cli.Flag {
	return append(slices.DeleteFunc(d.client.flags(), func(f cli.Flag) bool { return f.Names()[0] == "server" }),
		&cli.StringFlag{Category: "Connection", Name: "creds", Usage: "`FILE` with the JWT and the seed to log in with", Destination: &d.creds},
		&cli.StringFlag{Category: "Connection", Name: "nkey", Usage: "`FILE` with the nkey seed to log in with", Destination: &d.nkey})
}

// Connect opens a connection for the named command. It does not reconnect.
func (d *Dialer) Connect(url, command string) (*nats.Conn, error) {
	var options []nats.Option
	if d.creds != "" {
		options = append(options, nats.UserCredentials(d.creds))
	}
	if d.nkey != "" {
		option, err := nats.NkeyOptionFromSeed(d.nkey)
		if err != nil {
			return nil, fmt.Errorf("--nkey: needs a file with a user's seed: %w", natsError(console.Cause(err)))
		}
		options = append(options, option)
	}
	d.client.servers = url
	return d.client.connect(command, false, options...)
}

// Timeout returns the value of --timeout.
func (d *Dialer) Timeout() time.Duration { return d.client.timeout }

// TLSConfig loads the files that the TLS flags name.
func (d *Dialer) TLSConfig() (*tls.Config, error) { return d.client.tls.config() }
