package admin

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/urfave/cli/v2"

	"shoal/command/cmdline"
	"shoal/command/console"
	"shoal/node/config"
)

// Commands returns the admin commands, in the order of the help page.
func Commands(std console.Streams) []*cli.Command {
	return []*cli.Command{
		inviteCommand(std),
		healthCommand(std),
		membersCommand(std),
		drainCommand(std),
		undrainCommand(std),
		balanceCommand(std),
		joinCommand(std),
		leaveCommand(std),
		rttCommand(std),
		keysCommand(std),
		reloadCommand(std),
		upgradeCommand(std),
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
		Usage:       "join a running server to a cluster",
		ArgsUsage:   "ADDR",
		Description: "ADDR is a cluster address, as for --join. If it is unreachable, the server keeps retrying.",
		Flags:       a.flags(),
		Action: func(c *cli.Context) error {
			if err := cmdline.ExactArgs(c, 1); err != nil {
				return err
			}
			var req joinRequest
			if err := cmdline.JoinAddrs(&req.Addrs, config.CheckJoin).Set(c.Args().First()); err != nil {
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
		Usage: "reload the configuration of a running server",
		Description: "Applies the whole configuration or, on an error, none of it. Errors appear here and in the server's log. The " +
			"signal HUP does the same.",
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
