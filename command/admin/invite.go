package admin

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/urfave/cli/v2"

	"shoal/command/cmdline"
	"shoal/command/console"
	"shoal/command/secrets"
)

// inviteCommand is `shoal invite`.
func inviteCommand(std console.Streams) *cli.Command {
	a := newClient(std)
	var tokenOnly bool
	return &cli.Command{
		Name:  "invite",
		Usage: "print a command that adds a server to the cluster",
		Description: "The printed command contains a token with the cluster's addresses, password and any gossip keys. Anyone with " +
			"the token can join, so keep it as secret as the password. It is valid until the password changes.",
		Flags: a.flags(&cli.BoolFlag{Name: "token", Usage: "print only the token, for " + secrets.InviteVariable + " or a file", Destination: &tokenOnly}),
		Action: func(c *cli.Context) error {
			if err := cmdline.ExactArgs(c, 0); err != nil {
				return err
			}
			var got inviteResponse
			if err := a.call(c.Context, http.MethodPost, "/invite", nil, &got); err != nil {
				return err
			}
			return a.showInvitation(&got, tokenOnly)
		},
	}
}

// showInvitation prints the command to standard output and any advice to standard error.
func (a *client) showInvitation(got *inviteResponse, tokenOnly bool) error {
	text := got.Token
	if !tokenOnly {
		text = secrets.InviteVariable + "=" + got.Token + " shoal"
	}
	if _, err := fmt.Fprintln(a.Out, text); err != nil {
		return err
	}
	var notes []string
	if console.IsTerminal(a.Out) {
		notes = append(notes, "Run this on the next machine. Anyone who has it can join the cluster and read every message, so keep it secret.",
			"A second server on the same machine needs other ports: add -p 4333 --cluster nats://:6333")
	}
	if got.Local {
		notes = append(notes, "Only this machine reaches the cluster port. Restart the server with --cluster nats://0.0.0.0:6222, "+
			"or with --cluster_advertise, to invite others.")
	}
	if got.TLS {
		notes = append(notes, "The servers of this cluster use TLS: the new server also needs a configuration file with "+
			"cluster { tls { ... } }, a certificate and its key, and the ca_file.")
	}
	if len(notes) > 0 {
		fmt.Fprintln(a.Err, "\n"+strings.Join(notes, "\n"))
	}
	return nil
}
