package admin

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/urfave/cli/v2"

	"shoal/command/cmdline"
	"shoal/command/console"
)

// Commands returns the admin commands, in the order of the help page.
func Commands(std console.Streams) []*cli.Command {
	return []*cli.Command{
		inviteCommand(std),
		membersCommand(std),
		drainCommand(std),
		undrainCommand(std),
		joinCommand(std),
		leaveCommand(std),
		rttCommand(std),
		keysCommand(std),
		reloadCommand(std),
	}
}

// rttCommand is `shoal rtt`.
func rttCommand(std console.Streams) *cli.Command {
	a := newClient(std)
	return &cli.Command{
		Name:        "rtt",
		Usage:       "estimate the round trip between two servers",
		ArgsUsage:   "SERVER SERVER",
		Description: "The estimate comes from coordinates that servers learn by gossip. It takes some minutes to settle.",
		Flags:       a.flags(),
		Action: func(c *cli.Context) error {
			if err := cmdline.ExactArgs(c, 2); err != nil {
				return err
			}
			var got rttResponse
			path := "/rtt?" + url.Values{"a": {c.Args().Get(0)}, "b": {c.Args().Get(1)}}.Encode()
			if err := a.call(c.Context, http.MethodGet, path, nil, &got); err != nil {
				return err
			}
			_, err := fmt.Fprintf(a.Out, "%s to %s: %s, estimated\n", got.From, got.To, got.Estimated)
			return err
		},
	}
}

// joinCommand is `shoal join`.
func joinCommand(std console.Streams) *cli.Command {
	a := newClient(std)
	return &cli.Command{
		Name:        "join",
		Usage:       "have a running server join others",
		ArgsUsage:   "ADDR",
		Description: "ADDR is a cluster address as --join takes it. The server goes on trying it as long as it runs.",
		Flags:       a.flags(),
		Action: func(c *cli.Context) error {
			if err := cmdline.ExactArgs(c, 1); err != nil {
				return err
			}
			var req joinRequest
			if err := cmdline.JoinAddrs(&req.Addrs).Set(c.Args().First()); err != nil {
				return err
			}
			if err := a.call(c.Context, http.MethodPost, "/join", req, nil); err != nil {
				return err
			}
			_, err := fmt.Fprintf(a.Out, "Joined %s\n", strings.Join(req.Addrs, ", "))
			return err
		},
	}
}

// reloadCommand is `shoal reload`.
func reloadCommand(std console.Streams) *cli.Command {
	a := newClient(std)
	return &cli.Command{
		Name:  "reload",
		Usage: "have a running server read its configuration again",
		Description: "All of it counts from then on, or nothing: what is wrong is told here and in the log of the server. " +
			"It does the same as signal HUP.",
		Flags: a.flags(),
		Action: func(c *cli.Context) error {
			if err := cmdline.ExactArgs(c, 0); err != nil {
				return err
			}
			var got reloadResponse
			if err := a.call(c.Context, http.MethodPost, "/reload", nil, &got); err != nil {
				return err
			}
			for _, change := range got.Changes {
				fmt.Fprintln(a.Out, change)
			}
			_, err := fmt.Fprintf(a.Out, "Reloaded, %s changed\n", console.Plural(len(got.Changes), "option"))
			return err
		},
	}
}
