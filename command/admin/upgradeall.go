package admin

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/urfave/cli/v2"

	natsclient "shoal/command/client"
	"shoal/command/cmdline"
	"shoal/command/console"
	"shoal/command/rollout"
	"shoal/command/upgrade"
)

// upgradeAll holds the flags of `shoal upgrade --all`.
type upgradeAll struct {
	enabled bool
	options rollout.Options
	system  *natsclient.SystemUser
}

func newUpgradeAll(std console.Streams) *upgradeAll {
	return &upgradeAll{options: rollout.Options{Pause: 5 * time.Second}, system: natsclient.NewSystemUser(std)}
}

func (u *upgradeAll) flags() []cli.Flag {
	const category = "Cluster"
	return append([]cli.Flag{
		&cli.BoolFlag{Category: category, Name: "all", Destination: &u.enabled,
			Usage: "upgrade all servers one by one, and stop at the first failure; install the new program on every machine first"},
		&cli.GenericFlag{Category: category, Name: "pause", Value: cmdline.DurationOrZero(&u.options.Pause),
			Usage: "`TIME` to watch each server after its upgrade"},
		&cli.BoolFlag{Category: category, Name: "drain", Destination: &u.options.Drain,
			Usage: "drain a server that cannot be upgraded in place, and wait until you have replaced it"},
	}, u.system.Flags("Cluster, as a system user")...)
}

// check refuses flags that would have no effect.
func (u *upgradeAll) check(c *cli.Context) error {
	for _, name := range []string{"pause", "drain", "server"} {
		if c.IsSet(name) && !u.enabled {
			return fmt.Errorf("--%s: needs --all", name)
		}
	}
	switch {
	case u.enabled && c.IsSet("if-needed"):
		return errors.New("--if-needed: leave it out, --all skips the servers that are up to date")
	case c.IsSet("user") && !c.IsSet("server"):
		return errors.New("--user: needs --server; the admin socket needs no login")
	}
	return nil
}

// run upgrades the cluster through the admin socket, or through the system account with --server.
func (u *upgradeAll) run(c *cli.Context, a *client, req upgrade.Request) error {
	ctx, stop := console.UntilInterrupted(c.Context)
	defer stop()
	send := func(ctx context.Context, call rollout.Call, reply *rollout.Reply) error {
		return u.system.Request(ctx, rollout.SystemRequest, call, reply)
	}
	var err error
	if c.IsSet("server") {
		err = u.system.Connect("upgrade")
		defer u.system.Close()
	} else {
		a.server, err = a.socket() // stay with this server, even while it is replaced
		send = func(ctx context.Context, call rollout.Call, reply *rollout.Reply) error {
			method := http.MethodGet
			if call.IsOrder() {
				method = http.MethodPost
			}
			return a.call(ctx, method, "/upgrade/--all", call, reply)
		}
	}
	if err != nil {
		return err
	}
	u.options.File, u.options.Check, u.options.NoRelay = req.File, req.Check, req.NoRelay
	return rollout.Run(ctx, func(ctx context.Context, call rollout.Call) (reply rollout.Reply, err error) {
		err = send(ctx, call, &reply)
		return reply, err
	}, u.options, a.Out)
}

func (s *Server) upgradeAll(ctx context.Context, r *http.Request) (any, error) {
	var call rollout.Call
	if err := decodeRequest(r, &call); err != nil {
		return nil, err
	}
	reply, err := rollout.Forward(ctx, s.Node, call)
	if err == nil && call.IsOrder() {
		if call.Request.Check {
			call.Verb = "check"
		}
		r.SetPathValue(targetKey, fmt.Sprintf("(%s at %s)", call.Verb, reply.Servers[0].Name))
	}
	return reply, err
}
