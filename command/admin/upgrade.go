package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"shoal/command/cmdline"
	"shoal/command/console"
	"shoal/command/upgrade"
)

// upgradeTimeout limits an upgrade of one server, including the start of the new program.
const upgradeTimeout = 80 * time.Second

// timeoutOf returns the time limit for a request.
func timeoutOf(path string) time.Duration {
	if path == "/upgrade" {
		return upgradeTimeout
	}
	return commandTimeout
}

// upgradeCommand is `shoal upgrade`.
func upgradeCommand(std console.Streams) *cli.Command {
	a, all := newClient(std), newUpgradeAll(std)
	var req upgrade.Request
	return &cli.Command{
		Name:      "upgrade",
		Usage:     "replace a running server; clients stay connected",
		ArgsUsage: "[FILE]",
		Description: "The server starts the program in FILE, which reads the settings again and takes over all connections. Without " +
			"FILE, the server starts whatever is now at the path of its own program. If the new program fails before it has " +
			"taken over, the server runs as before, and the exit status is 1.\n" +
			"The old process stays to relay connections with TLS, WebSocket or compression, at most for the server's --relay_time.",
		Flags: append(a.flags(
			&cli.BoolFlag{Name: "check", Usage: "only test the new program and the settings", Destination: &req.Check},
			&cli.BoolFlag{Name: "if-needed", Usage: "only reload, if the program is unchanged and a reload can apply the settings",
				Destination: &req.IfNeeded},
			&cli.BoolFlag{Name: "no-relay", Usage: "close relayed connections one by one, so that the old program stops handling TLS",
				Destination: &req.NoRelay},
		), all.flags()...),
		Action: func(c *cli.Context) (err error) {
			if c.Args().Present() {
				if err := cmdline.ExactArgs(c, 1); err != nil {
					return err
				}
				if c.Args().First() == "" {
					return errors.New("FILE is empty, leave it out to start the server's own file")
				}
				if req.File, err = filepath.Abs(c.Args().First()); err != nil {
					return err
				}
			}
			if err := all.check(c); err != nil {
				return err
			}
			if all.enabled {
				return all.run(c, a, req)
			}
			return a.upgrade(c.Context, req)
		},
	}
}

// upgrade upgrades the selected server and prints the result. The old process sends the response.
func (a *client) upgrade(ctx context.Context, req upgrade.Request) error {
	var got upgrade.Result
	if err := a.call(ctx, http.MethodPost, "/upgrade", req, &got); err != nil {
		return err
	}
	lines := append(got.Changes, got.String())
	switch relayed := console.Plural(got.Relayed, "connection") + " with TLS, WebSocket or compression"; {
	case got.Relayed == 0:
	case got.RelayTime == 0:
		lines = append(lines, "The old process is closing "+relayed)
	default:
		lines = append(lines, fmt.Sprintf("The old process relays %s, for %s at most", relayed, age(got.RelayTime)))
	}
	_, err := fmt.Fprintln(a.Out, strings.Join(lines, "\n"))
	return err
}

func (s *Server) upgrade(ctx context.Context, r *http.Request) (any, error) {
	var req upgrade.Request
	if err := decodeRequest(r, &req); err != nil {
		return nil, err
	}
	target := req.File
	if req.Check {
		target = strings.TrimSpace("--check " + target)
	}
	r.SetPathValue(targetKey, target)
	return s.Upgrader.Upgrade(ctx, req)
}
