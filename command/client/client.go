package client

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/urfave/cli/v2"

	"shoal/command/cmdline"
	"shoal/command/console"
)

// Commands returns the client commands, in the order of the help page.
func Commands(std console.Streams) []*cli.Command {
	return []*cli.Command{
		pubCommand(std), subCommand(std), requestCommand(std), replyCommand(std), benchCommand(std),
		streamCommand(std), consumerCommand(std), kvCommand(std), objectCommand(std),
	}
}

const defaultServer = "nats://127.0.0.1:4222"

// client holds the connection flags and state that all client commands share.
type client struct {
	console.Streams
	servers  string
	user     string
	password string
	token    string
	timeout  time.Duration
	tls      clientTLS

	mu      sync.Mutex // guards dialErr and serializes notices on standard error
	dialErr error      // why the last connection attempt failed
}

func newClient(std console.Streams) *client {
	return &client{Streams: std, timeout: 2 * time.Second}
}

// flags returns the flags that every client command has.
func (c *client) flags() []cli.Flag {
	const category = "Connection"
	return slices.Concat([]cli.Flag{
		&cli.StringFlag{Category: category, Name: "server", Aliases: []string{"s"}, EnvVars: []string{"SHOAL_URL", "NATS_URL"},
			Usage: "server `URL`, or several separated by commas", Value: defaultServer, Destination: &c.servers},
		&cli.StringFlag{Category: category, Name: "user", EnvVars: []string{"SHOAL_USER"},
			Usage: "`NAME` to log in with", Destination: &c.user},
		&cli.StringFlag{Category: category, Name: "password", EnvVars: []string{"SHOAL_PASS"},
			Usage: "`PASSWORD` for --user", Destination: &c.password},
		&cli.StringFlag{Category: category, Name: "token", EnvVars: []string{"SHOAL_AUTH"},
			Usage: "`TOKEN` to log in with", Destination: &c.token},
		&cli.GenericFlag{Category: category, Name: "timeout",
			Usage: "`TIME` to wait for the server or a reply", Value: cmdline.Duration(&c.timeout)},
	}, c.tls.flags(category))
}

// connect opens a connection. Commands that wait for messages set reconnect to survive a server failure.
func (c *client) connect(name string, reconnect bool, extra ...nats.Option) (*nats.Conn, error) {
	options := []nats.Option{
		nats.Name("shoal " + name),
		nats.Timeout(c.timeout),
		nats.SetCustomDialer(c),
		nats.PermissionErrOnSubscribe(true),
		nats.ErrorHandler(c.onError),
		nats.MaxReconnects(-1),
		nats.DisconnectErrHandler(c.onDisconnect),
		nats.ReconnectHandler(func(nc *nats.Conn) { c.notice("Reconnected to %s", redacted(nc.ConnectedUrl())) }),
	}
	if !reconnect {
		options = append(options, nats.NoReconnect(), nats.DisconnectErrHandler(nil))
	}
	switch {
	case c.token != "":
		options = append(options, nats.Token(c.token))
	case c.user != "" || c.password != "":
		options = append(options, nats.UserInfo(c.user, c.password))
	}
	secure, err := c.tls.options()
	if err != nil {
		return nil, err
	}
	options = slices.Concat(options, secure, extra)
	nc, err := nats.Connect(c.servers, options...)
	if err != nil {
		return nil, c.connectError(err)
	}
	return nc, nil
}

// Dial implements [nats.CustomDialer]. It records the dial error, which nats.go would report only as "no
// servers available".
func (c *client) Dial(network, address string) (net.Conn, error) {
	conn, err := net.DialTimeout(network, address, c.timeout)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.dialErr = err
	return conn, err
}

func (c *client) connectError(err error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	to := "cannot connect to " + redacted(c.servers)
	var timeout net.Error
	var dns *net.DNSError
	var certificate *tls.CertificateVerificationError
	switch {
	case errors.As(err, &certificate):
		return fmt.Errorf("%s: its certificate is not trusted: %w; --tlscacert names its authority", to, certificate.Err)
	case errors.Is(err, nats.ErrAuthorization):
		return fmt.Errorf("%s: the server does not accept these credentials, check --user and --password, or --token", to)
	case errors.As(c.dialErr, &dns):
		return fmt.Errorf("%s: no such host", to)
	case errors.Is(c.dialErr, syscall.ECONNREFUSED):
		return fmt.Errorf("%s: connection refused; is a server running there?", to)
	case errors.As(c.dialErr, &timeout) && timeout.Timeout():
		return fmt.Errorf("%s: no answer within %s", to, c.timeout)
	case c.dialErr != nil:
		return fmt.Errorf("%s: %w", to, console.Cause(c.dialErr))
	case errors.Is(err, nats.ErrNoInfoReceived):
		return fmt.Errorf("%s: the peer is not a NATS server", to)
	case errors.As(err, &timeout) && timeout.Timeout():
		return fmt.Errorf("%s: connected, but got no greeting within %s", to, c.timeout)
	}
	if malformed := (*url.Error)(nil); errors.As(err, &malformed) {
		if strings.Contains(c.servers, "@") { // even the cause may quote a part of the password
			return fmt.Errorf("%s: it is not a URL; in a user or password write %%25 for %%, %%2F for / and so on", to)
		}
		err = malformed.Err
	}
	return fmt.Errorf("%s: %w", to, natsError(err))
}

// redacted returns a list of URLs without their credentials.
func redacted(servers string) string {
	list := strings.Split(servers, ",")
	for i, server := range list {
		if u, err := url.Parse(strings.TrimSpace(server)); err == nil && u.User != nil {
			// Remove the user too: a user without a password is a token.
			u.User = nil
			list[i] = u.String()
		} else if at := strings.LastIndexByte(server, '@'); at >= 0 {
			list[i] = server[at+1:]
		}
	}
	return strings.Join(list, ",")
}

// notice prints a status line to standard error.
func (c *client) notice(format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	fmt.Fprintf(c.Err, format+"\n", args...)
}

func (c *client) onDisconnect(nc *nats.Conn, err error) {
	if err != nil && !nc.IsClosed() {
		c.notice("Lost the connection (%v), trying again", natsError(err))
	}
}

func (c *client) onError(_ *nats.Conn, sub *nats.Subscription, err error) {
	if errors.Is(err, nats.ErrSlowConsumer) && sub != nil {
		dropped, _ := sub.Dropped()
		c.notice("Messages arrive faster than they can be shown, %d are lost", dropped)
		return
	}
	// A permission violation ends the command and is reported then.
	if !errors.Is(err, nats.ErrPermissionViolation) {
		c.notice("Server error: %v", natsError(err))
	}
}

// flush waits until the server has processed everything sent so far, and returns the last error it reported.
func (c *client) flush(nc *nats.Conn) error {
	if err := nc.FlushTimeout(c.timeout); err != nil && !nc.IsClosed() {
		return fmt.Errorf("the server did not confirm receipt: %w", natsError(err))
	}
	if err := nc.LastError(); err != nil {
		return natsError(err)
	}
	if nc.IsClosed() {
		return errors.New("the server closed the connection")
	}
	return nil
}

// natsError removes the "nats: " prefix and repeated words from an error of nats.go.
func natsError(err error) error {
	text := strings.TrimPrefix(err.Error(), "nats: ")
	if errors.Is(err, nats.ErrPermissionViolation) {
		text = strings.TrimPrefix(text, "permissions violation: ")
	}
	return errors.New(text)
}

// checkArgs returns a usage error unless the command has between min and max arguments. The first one is a
// subject.
func checkArgs(c *cli.Context, min, max int) error {
	switch n := c.NArg(); {
	case n < min:
		return fmt.Errorf("a subject is missing: %s %s", c.Command.HelpName, c.Command.ArgsUsage)
	case n > max:
		return fmt.Errorf("%q is one argument too many, quote a text with spaces: %s %s",
			c.Args().Get(max), c.Command.HelpName, c.Command.ArgsUsage)
	}
	return nil
}
