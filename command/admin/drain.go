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
		Name:        "leave",
		Usage:       "have a server leave the cluster and end",
		ArgsUsage:   "[SERVER]",
		Description: "SERVER is the name or the address of any server of the cluster, as shoal members has them; without it, it is the one that is talked to. Its clients are sent to other servers first, one by one, as with --signal ldm.",
		Flags:       a.flags(&cli.BoolFlag{Name: "now", Usage: "close all connections at once", Destination: &now}),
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
			text := "%s leaves, and sends its %s elsewhere\n"
			if now {
				text = "%s stops, and closes its %s\n"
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
		Usage:     "send the clients of a server elsewhere, until undrain",
		ArgsUsage: "SERVER",
		Description: "SERVER is the name or the address of any server of the cluster, as shoal members has them. It refuses new clients and closes the " +
			"connections of those it has one by one, but does not end.",
		Flags: a.flags(
			&cli.BoolFlag{Name: "force", Usage: "although another one drains, or there is no other", Destination: &force},
			&cli.BoolFlag{Name: "wait", Usage: "return when it has no clients any more", Destination: &wait},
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
				_, err := fmt.Fprintf(a.Out, "%s drains, shoal undrain %s takes it back\n", got.Server, c.Args().First())
				return err
			}
			if err := a.waitDrained(c.Context, got.ID, got.Server); err != nil {
				return err
			}
			_, err := fmt.Fprintf(a.Out, "%s has no clients any more, shoal undrain %s takes it back\n", got.Server, c.Args().First())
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
			return fmt.Errorf("%s has left meanwhile", name)
		case list.Members[i].Connections == nil: // no status this time; retry
		case !list.Members[i].Draining:
			return fmt.Errorf("%s was told to take clients again", name)
		case *list.Members[i].Connections == 0:
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("interrupted, %s goes on draining", name)
		case <-time.After(watchInterval / 4):
		}
	}
}

// undrainCommand is `shoal undrain`.
func undrainCommand(std console.Streams) *cli.Command {
	a := newClient(std)
	return &cli.Command{
		Name:      "undrain",
		Usage:     "have a server that drains take clients again",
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
			_, err := fmt.Fprintf(a.Out, "%s takes clients again\n", got.Server)
			return err
		},
	}
}
