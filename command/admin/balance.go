package admin

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"text/tabwriter"

	"github.com/urfave/cli/v2"

	"shoal/command/cmdline"
	"shoal/command/console"
	"shoal/node/balance"
)

// balanceCommand is `shoal balance`.
func balanceCommand(std console.Streams) *cli.Command {
	a := newClient(std)
	var dryRun, asJSON bool
	return &cli.Command{
		Name:  "balance",
		Usage: "spread the clients evenly over the servers",
		Description: "Servers with too many clients disconnect some, the silent ones first, and send them to servers with too few. " +
			"That takes about a minute; shoal members shows the progress. A client misses the messages that are published while it " +
			"reconnects. Servers balance by themselves for an hour after a server has joined.",
		Flags: a.flags(
			&cli.BoolFlag{Name: "dry-run", Usage: "show the plan and move no client", Destination: &dryRun},
			&cli.BoolFlag{Name: "json", Usage: "print the plan as JSON", Destination: &asJSON},
		),
		Action: func(c *cli.Context) error {
			if err := cmdline.ExactArgs(c, 0); err != nil {
				return err
			}
			method := http.MethodPost
			if dryRun {
				method = http.MethodGet
			}
			var plan balance.Plan
			if err := a.call(c.Context, method, "/balance", nil, &plan); err != nil {
				return err
			}
			if asJSON {
				return writeIndented(a.Out, plan)
			}
			return showBalance(a.Out, plan)
		},
	}
}

func showBalance(w io.Writer, plan balance.Plan) error {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "NAME\tCLIENTS\tMOVABLE\tAFTERWARDS")
	for _, s := range plan.Servers {
		if s.Excluded != "" {
			fmt.Fprintf(t, "%s\t%d\t-\ttakes no part: %s\n", s.Name, s.Clients, console.OneLine(s.Excluded))
		} else {
			fmt.Fprintf(t, "%s\t%d\t%d\t%d\n", s.Name, s.Clients, s.Movable, s.After)
		}
	}
	fmt.Fprintf(t, "\n%s\n", plan)
	return t.Flush()
}

// balance returns the plan, and starts it if the request is a POST.
func (s *Server) balance(ctx context.Context, r *http.Request) (any, error) {
	return s.Balancer.Cluster(ctx, r.Method != http.MethodPost)
}
