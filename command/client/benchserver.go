package client

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"

	"github.com/nats-io/nats.go"

	"shoal/loadtest"
)

// targets returns the connection parameters for the benchmark's own lightweight clients. It first connects to
// each server with nats.go, so that connection errors read as in the other commands.
func (b *bench) targets(ctx context.Context) ([]loadtest.Target, error) {
	var targets []loadtest.Target
	for server := range strings.SplitSeq(b.servers, ",") {
		if ctx.Err() != nil {
			return nil, loadtest.ErrInterrupted
		}
		target, err := b.target(strings.TrimSpace(server))
		if err != nil {
			return nil, err
		}
		targets = append(targets, target)
	}
	return targets, nil
}

func (b *bench) target(server string) (loadtest.Target, error) {
	// Use one client per server, because nats.go treats a list of servers as alternatives.
	one := newClient(b.Streams)
	one.servers, one.user, one.password, one.token, one.timeout = server, b.user, b.password, b.token, b.timeout
	one.tls = b.tls
	nc, err := one.connect("bench", false)
	if err != nil {
		return loadtest.Target{}, err
	}
	defer nc.Close()
	u, err := url.Parse(nc.ConnectedUrl())
	switch {
	case err != nil:
		return loadtest.Target{}, fmt.Errorf("cannot connect to %s: it is not a URL", redacted(server))
	case u.Scheme == "ws" || u.Scheme == "wss":
		return loadtest.Target{}, errors.New("--server: bench does not speak WebSocket, use the port for NATS clients")
	case int64(b.config.Size) > nc.MaxPayload():
		return loadtest.Target{}, fmt.Errorf("--size: %d bytes are more than the %d that the server allows", b.config.Size, nc.MaxPayload())
	}
	return newTarget(nc, u, one)
}

// newTarget returns the parameters for connecting to the server of nc. Credentials in the URL take
// precedence, as in nats.go.
func newTarget(nc *nats.Conn, u *url.URL, c *client) (loadtest.Target, error) {
	target := loadtest.Target{URL: redacted(nc.ConnectedUrl()), Address: nc.ConnectedAddr(),
		User: c.user, Password: c.password, Token: c.token}
	if target.Token != "" {
		target.User, target.Password = "", ""
	}
	if u.User != nil {
		target.User, target.Password, target.Token = u.User.Username(), "", ""
		if password, ok := u.User.Password(); ok {
			target.Password = password
		} else {
			target.User, target.Token = "", u.User.Username()
		}
	}
	if _, err := nc.TLSConnectionState(); err == nil {
		config, err := c.tls.config()
		if err != nil {
			return loadtest.Target{}, err
		}
		config.ServerName = u.Hostname()
		target.TLS, target.TLSFirst = config, c.tls.first
	}
	return target, nil
}
