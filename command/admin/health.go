package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"

	"github.com/urfave/cli/v2"

	"shoal/command/cmdline"
	"shoal/command/console"
	"shoal/node/monitor"
)

// healthCommand is `shoal health`.
func healthCommand(std console.Streams) *cli.Command {
	a := newClient(std)
	var o monitor.HealthzOptions
	return &cli.Command{
		Name:  "health",
		Usage: "check that a server is ready for clients",
		Description: "Runs the checks of /healthz, but needs neither a monitoring port nor a shell. Prints ok and any warnings, or " +
			"prints the reason and exits with status 1.",
		Flags: a.flags(
			&cli.GenericFlag{Name: "min-peers", Aliases: []string{"min_peers"},
				Usage: "also require working routes to `N` other servers", Value: cmdline.Int(&o.MinPeers, 0, math.MaxInt32)},
			&cli.BoolFlag{Name: "alive", Destination: &o.Alive,
				Usage: "check only that the server responds, for probes that restart it; a draining server passes"},
		),
		Action: func(c *cli.Context) error {
			if err := cmdline.ExactArgs(c, 0); err != nil {
				return err
			}
			if o.Alive && o.MinPeers > 0 {
				return errors.New("--alive: ignores the peers, use either this or --min-peers")
			}
			var got monitor.Healthz
			if err := a.call(c.Context, http.MethodGet, "/health", o, &got); err != nil {
				return err
			}
			if got.Warning != "" {
				fmt.Fprintln(a.Err, "Warning:", got.Warning)
			}
			_, err := fmt.Fprintln(a.Out, got.Status)
			return err
		},
	}
}

func (s *Server) health(_ context.Context, r *http.Request) (any, error) {
	var o monitor.HealthzOptions
	if err := json.NewDecoder(r.Body).Decode(&o); err != nil {
		return nil, fmt.Errorf("reading the request: %w", err)
	}
	z := s.Healthz(o)
	if z.StatusCode != http.StatusOK {
		return nil, errors.New(z.Error)
	}
	return z, nil
}
