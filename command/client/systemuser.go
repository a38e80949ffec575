package client

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/urfave/cli/v2"

	"shoal/command/console"
)

// SystemUser sends requests in the system account to the server that it is connected to.
type SystemUser struct {
	client *client
	conn   *nats.Conn
}

// NewSystemUser returns a user that is not connected yet.
func NewSystemUser(std console.Streams) *SystemUser {
	return &SystemUser{client: &client{Streams: std, timeout: 5 * time.Second}}
}

// Flags returns the connection flags. The server never comes from the environment, so that a command does not change
// another cluster by accident.
func (u *SystemUser) Flags(category string) []cli.Flag {
	c := u.client
	return append([]cli.Flag{
		&cli.StringFlag{Category: category, Name: "server", Aliases: []string{"s"},
			Usage: "connect to `URL` instead of the admin socket", Destination: &c.servers},
		&cli.StringFlag{Category: category, Name: "user", Usage: "`NAME` of a user of the system account", Destination: &c.user},
		&cli.StringFlag{Category: category, Name: "password", EnvVars: []string{"SHOAL_SYS_PASS"},
			Usage: "`PASSWORD` for --user", Destination: &c.password},
	}, c.tls.flags(category)...)
}

// Connect logs in. If the server goes away later, the user moves to another one.
func (u *SystemUser) Connect(command string) (err error) {
	u.conn, err = u.client.connect(command, true)
	return err
}

// Close closes the connection, if there is one.
func (u *SystemUser) Close() { u.conn.Close() }

// Request sends in as JSON to the server's endpoint with that name, and decodes the data of the response into out.
func (u *SystemUser) Request(ctx context.Context, name string, in, out any) error {
	body, err := json.Marshal(in)
	if err != nil {
		return err
	}
	id := u.conn.ConnectedServerId()
	if id == "" {
		return errors.New("the connection to the server is lost")
	}
	ctx, cancel := context.WithTimeout(ctx, u.client.timeout)
	defer cancel()
	m, err := u.conn.RequestWithContext(ctx, "$SYS.REQ.SERVER."+id+"."+name, body)
	if err != nil {
		return fmt.Errorf("%s does not respond (%w); it must be a shoal, and --user a user of its system account",
			u.conn.ConnectedServerName(), natsError(cmp.Or(u.conn.LastError(), err)))
	}
	response := struct {
		Data  any
		Error *struct{ Description string }
	}{Data: out}
	if err := json.Unmarshal(m.Data, &response); err != nil {
		return fmt.Errorf("the server's response is invalid: %w", err)
	}
	if response.Error != nil {
		return errors.New(response.Error.Description)
	}
	return nil
}
