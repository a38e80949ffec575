package client

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/urfave/cli/v2"

	"shoal/command/cmdline"
	"shoal/command/console"
)

func subCommand(std console.Streams) *cli.Command {
	c := newClient(std)
	var queue string
	var count int
	var raw bool
	const category = "Subscription"
	return &cli.Command{
		Name:      "sub",
		Usage:     "show the messages of a subject",
		ArgsUsage: "SUBJECT",
		Description: "Shows messages as they arrive, until ctrl-C. In SUBJECT, * matches one token and > matches one or more " +
			"tokens at the end. Quote wildcards to protect them from the shell.",
		Flags: append([]cli.Flag{
			&cli.StringFlag{Category: category, Name: "queue", Usage: "join this queue `GROUP`", Destination: &queue},
			&cli.GenericFlag{Category: category, Name: "count", Usage: "exit after `N` messages", DefaultText: "never",
				Value: cmdline.Int(&count, 1, math.MaxInt32)},
			&cli.BoolFlag{Category: category, Name: "raw", Usage: "print only payloads, each followed by a newline", Destination: &raw},
		}, c.flags()...),
		Action: func(ctx *cli.Context) error {
			if err := checkArgs(ctx, 1, 1); err != nil {
				return err
			}
			return c.sub(ctx.Context, ctx.Args().First(), queue, count, newPrinter(std.Out, raw))
		},
	}
}

// sub prints messages until ctx ends or count messages have arrived. A count of 0 means no limit.
func (c *client) sub(ctx context.Context, subject, queue string, count int, out *printer) error {
	if err := errors.Join(checkSubject(subject, true), checkQueue(queue)); err != nil {
		return err
	}
	nc, err := c.connect("sub", true)
	if err != nil {
		return err
	}
	defer nc.Close()
	ctx, stop := console.UntilInterrupted(ctx)
	defer stop()
	sub, err := nc.QueueSubscribeSync(subject, queue)
	if err != nil {
		return natsError(err)
	}
	if count > 0 {
		// Let the server enforce the count, so that no extra message is taken from a queue group.
		if err := sub.AutoUnsubscribe(count); err != nil {
			return natsError(err)
		}
	}
	if err := c.flush(nc); err != nil {
		return fmt.Errorf("cannot subscribe to %s: %w", subject, err)
	}
	group := ""
	if queue != "" {
		group = fmt.Sprintf(" in queue group %s", queue)
	}
	c.notice("Subscribed to %s%s on %s, press ctrl-C to stop", subject, group, redacted(nc.ConnectedUrl()))

	for count == 0 || out.n < count {
		// Flush only when no message is waiting. A full buffer flushes itself.
		if pending, _, err := sub.Pending(); err != nil || pending == 0 {
			if err := out.flush(); err != nil {
				return err
			}
		}
		msg, err := sub.NextMsgWithContext(ctx)
		if err != nil {
			if ctx.Err() != nil || errors.Is(err, nats.ErrMaxMessages) {
				break
			}
			return errors.Join(out.flush(), c.subscriptionError(nc, subject, err))
		}
		var notes []string
		if msg.Reply != "" {
			notes = append(notes, "reply to "+escape(msg.Reply))
		}
		out.show(time.Now(), msg, msg.Subject, notes...)
	}
	if err := out.flush(); err != nil {
		return err
	}
	c.notice("%s received", console.Plural(out.n, "message"))
	return nil
}

// subscriptionError explains why a subscription has ended.
func (c *client) subscriptionError(nc *nats.Conn, subject string, err error) error {
	if last := nc.LastError(); last != nil && errors.Is(err, nats.ErrConnectionClosed) {
		err = last
	}
	return fmt.Errorf("the subscription to %s ended: %w", subject, natsError(err))
}
