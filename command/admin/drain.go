package admin

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"shoal/command/cmdline"
	"shoal/command/console"
)

// leaveCommand is `shoal leave`.
func leaveCommand(std console.Streams) *cli.Command {
	a := newClient(std)
	var now bool
	return &cli.Command{
		Name:      "leave",
		Usage:     "remove a server from the cluster and stop it",
		ArgsUsage: "[SERVER]",
		Description: "SERVER is a name or address from shoal members. The default is the server that --node selects. The server " +
			"first moves its clients to other servers, one by one, as with --signal ldm.",
		Flags: a.flags(&cli.BoolFlag{Name: "now", Usage: "close all connections at once", Destination: &now}),
		Action: func(c *cli.Context) error {
			if c.Args().Present() {
				if err := cmdline.ExactArgs(c, 1); err != nil {
					return err
				}
			}
			var got leaveResponse
			if err := a.call(c.Context, http.MethodPost, "/leave", leaveRequest{c.Args().First(), now}, &got); err != nil {
				return err
			}
			text := "%s is leaving and moving its %s to other servers\n"
			if now {
				text = "%s is stopping and disconnecting its %s\n"
			}
			_, err := fmt.Fprintf(a.Out, text, got.Server, console.Plural(int(got.Connections), "client"))
			return err
		},
	}
}

// drainCommand is `shoal drain`.
func drainCommand(std console.Streams) *cli.Command {
	a := newClient(std)
	var force, wait bool
	return &cli.Command{
		Name:      "drain",
		Usage:     "move a server's clients to other servers",
		ArgsUsage: "SERVER",
		Description: "SERVER is a name or address from shoal members. The server refuses new clients and closes existing " +
			"connections one by one, but keeps running. shoal undrain reverses this.",
		Flags: a.flags(
			&cli.BoolFlag{Name: "force", Usage: "drain even if another server is draining or no other server exists", Destination: &force},
			&cli.BoolFlag{Name: "wait", Usage: "wait until the server has no clients", Destination: &wait},
		),
		Action: func(c *cli.Context) error {
			if err := cmdline.ExactArgs(c, 1); err != nil {
				return err
			}
			var got drainResponse
			if err := a.call(c.Context, http.MethodPost, "/drain", drainRequest{c.Args().First(), force}, &got); err != nil {
				return err
			}
			if !wait {
				_, err := fmt.Fprintf(a.Out, "%s is draining; shoal undrain %s reverses this\n", got.Server, c.Args().First())
				return err
			}
			if err := a.waitDrained(c.Context, got.ID, got.Server); err != nil {
				return err
			}
			_, err := fmt.Fprintf(a.Out, "%s has no clients left; shoal undrain %s reverses this\n", got.Server, c.Args().First())
			return err
		},
	}
}

// waitDrained waits until a server has no clients.
func (a *client) waitDrained(ctx context.Context, id, name string) error {
	ctx, stop := console.UntilInterrupted(ctx)
	defer stop()
	for {
		var list memberList
		if err := a.call(ctx, http.MethodGet, "/members", nil, &list); err != nil {
			return err
		}
		i := slices.IndexFunc(list.Members, func(m memberRow) bool { return m.ID == id && m.Liveness != "left" })
		switch {
		case i < 0:
			return fmt.Errorf("%s left the cluster while draining", name)
		case list.Members[i].Connections == nil: // no status this time; retry
		case !list.Members[i].Draining:
			return fmt.Errorf("%s is no longer draining", name)
		case *list.Members[i].Connections == 0:
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("interrupted, %s is still draining", name)
		case <-time.After(watchInterval / 4):
		}
	}
}

// undrainCommand is `shoal undrain`.
func undrainCommand(std console.Streams) *cli.Command {
	a := newClient(std)
	return &cli.Command{
		Name:      "undrain",
		Usage:     "let a drained server accept clients again",
		ArgsUsage: "SERVER",
		Flags:     a.flags(),
		Action: func(c *cli.Context) error {
			if err := cmdline.ExactArgs(c, 1); err != nil {
				return err
			}
			var got drainResponse
			if err := a.call(c.Context, http.MethodPost, "/undrain", drainRequest{Server: c.Args().First()}, &got); err != nil {
				return err
			}
			_, err := fmt.Fprintf(a.Out, "%s accepts clients again\n", got.Server)
			return err
		},
	}
}
