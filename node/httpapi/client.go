package httpapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"

	"shoal/wire"
)

// ClientName is the name of the client connection of each request.
const ClientName = "HTTP API"

// errClosed reports that the node has closed a connection without an error text.
var errClosed = errors.New("the server has closed the connection, try again")

// client is the connection of one HTTP request to the node. It reads only when asked to, so a slow HTTP client is a
// slow consumer for the node.
type client struct {
	nc     net.Conn
	parser wire.Parser
	input  bytes.Buffer // not parsed yet
	info   wire.ServerInfo
	writes sync.WaitGroup
}

func newClient(nc net.Conn) *client {
	return &client{nc: nc, parser: wire.Parser{Role: wire.FromServer, Headers: true}}
}

func (c *client) close() {
	c.nc.Close()
	c.writes.Wait()
}

// logIn connects with the credentials of r. Afterwards info has the limits of the user's account.
func (c *client) logIn(r *http.Request) error {
	o := wire.ConnectOptions{Name: ClientName, Protocol: 1}
	// Lang stays empty, so that balancing does not move this client: it would not reconnect.
	o.Version, _, _ = strings.Cut(fmt.Sprintf("%.40s", r.UserAgent()), " ")
	scheme, token, _ := strings.Cut(r.Header.Get("Authorization"), " ")
	switch user, password, basic := r.BasicAuth(); {
	case basic:
		o.User, o.Pass = user, password
	case strings.EqualFold(scheme, "Bearer"):
		o.Token = token
	case scheme != "":
		return Errorf(http.StatusUnauthorized, "Authorization must be Basic with a user and a password, or Bearer with a token")
	}
	if _, err := c.await(wire.Info); err != nil {
		return err
	}
	o.Headers, o.NoResponders = c.info.Headers, c.info.Headers
	c.send(append(o.Append(nil), wire.PingLine...))
	for !c.info.ConnectInfo {
		switch _, err := c.await(wire.Info); {
		case err == errClosed && scheme != "":
			return Errorf(http.StatusTooManyRequests, "the login was not checked, because too many have failed or the server is busy; try again later")
		case err != nil:
			return err
		}
	}
	return nil
}

// send writes b in the background. The connection has no buffer, and the node may be writing too.
func (c *client) send(b []byte) {
	c.writes.Go(func() { _, _ = c.nc.Write(b) }) // the next read reports a closed connection
}

// sendWithPing sends an operation. A PONG without an error before it means that the node has accepted it.
func (c *client) sendWithPing(op *wire.Op) { c.send(append(op.Append(nil), wire.PingLine...)) }

// await returns the next operation with one of the verbs, or the node's error. The operation is valid until the next
// call.
func (c *client) await(verbs ...wire.Verb) (*wire.Op, error) {
	for {
		op, err := c.read()
		if err != nil {
			return nil, err
		}
		switch op.Verb {
		case wire.Err:
			return nil, refusal(strings.Trim(string(op.Arg), "' "))
		case wire.Ping:
			c.send([]byte(wire.PongLine))
		case wire.Info:
			if err := json.Unmarshal(op.Arg, &c.info); err != nil {
				return nil, fmt.Errorf("read INFO: %w", err)
			}
		}
		if slices.Contains(verbs, op.Verb) {
			return op, nil
		}
	}
}

func (c *client) read() (*wire.Op, error) {
	for {
		if n, err := c.parser.Next(c.input.Bytes()); n > 0 || err != nil {
			c.input.Next(n)
			return &c.parser.Op, err
		}
		c.input.Grow(4 << 10)
		free := c.input.AvailableBuffer()
		switch n, err := c.nc.Read(free[:cap(free)]); {
		case errors.Is(err, os.ErrDeadlineExceeded):
			return nil, err
		case err != nil:
			return nil, errClosed
		default:
			c.input.Write(free[:n])
		}
	}
}

// refusal translates the text of an -ERR.
func refusal(text string) error {
	switch {
	case text == wire.TextAuthorization:
		return Errorf(http.StatusUnauthorized, "the credentials are missing or wrong; use curl -u USER:PASSWORD or --oauth2-bearer TOKEN")
	case strings.HasPrefix(text, "Permissions Violation"):
		return Errorf(http.StatusForbidden, "%s", text)
	case text == wire.TextMaxPayload:
		return Errorf(http.StatusRequestEntityTooLarge, "the message is larger than max_payload")
	case text == wire.TextControlLine:
		return Errorf(http.StatusRequestURITooLong, "the subject or the credentials are longer than max_control_line")
	case text == wire.TextInvalidSubject, text == wire.TextInvalidPublishSubject:
		return Errorf(http.StatusBadRequest, "%s", text)
	}
	return errors.New(text)
}
