package client

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/urfave/cli/v2"

	"shoal/command/console"
)

func replyCommand(std console.Streams) *cli.Command {
	c := newClient(std)
	var queue string
	var echo bool
	const category = "Replies"
	return &cli.Command{
		Name:      "reply",
		Usage:     "answer requests on a subject",
		ArgsUsage: "SUBJECT [BODY]",
		Description: "Answers every request with BODY, or with a copy of the request, until ctrl-C. Responders in the same queue " +
			"group share the requests.",
		Flags: append([]cli.Flag{
			&cli.StringFlag{Category: category, Name: "queue", Usage: "join this queue `GROUP`", Destination: &queue},
			&cli.BoolFlag{Category: category, Name: "echo", Usage: "reply with a copy of the request", Destination: &echo},
		}, c.flags()...),
		Action: func(ctx *cli.Context) error {
			if err := checkArgs(ctx, 1, 2); err != nil {
				return err
			}
			if echo == (ctx.NArg() == 2) {
				return errors.New("specify either a BODY or --echo")
			}
			return c.reply(ctx.Context, ctx.Args(), queue, echo)
		},
	}
}

// reply answers requests until ctx ends. It sends the body that args selects or, with echo, the request
// itself.
func (c *client) reply(ctx context.Context, args cli.Args, queue string, echo bool) error {
	subject := args.First()
	if err := errors.Join(checkSubject(subject, true), checkQueue(queue)); err != nil {
		return err
	}
	nc, err := c.connect("reply", true)
	if err != nil {
		return err
	}
	defer nc.Close()
	var body []byte
	if !echo {
		if body, err = c.body(nc, args.Tail()); err != nil {
			return err
		}
	}
	ctx, stop := console.UntilInterrupted(ctx)
	defer stop()
	sub, err := nc.QueueSubscribeSync(subject, queue)
	if err != nil {
		return natsError(err)
	}
	if err := c.flush(nc); err != nil {
		return fmt.Errorf("cannot subscribe to %s: %w", subject, err)
	}
	c.notice("Answering requests on %s at %s, press ctrl-C to stop", subject, redacted(nc.ConnectedUrl()))

	out := newPrinter(c.Out, false)
	answered := 0
	for {
		msg, err := sub.NextMsgWithContext(ctx)
		if err != nil {
			if ctx.Err() != nil {
				break
			}
			return errors.Join(out.flush(), c.subscriptionError(nc, subject, err))
		}
		note := "no reply wanted"
		if msg.Reply != "" {
			answer := nats.NewMsg(msg.Reply)
			answer.Data = body
			if echo {
				answer.Data, answer.Header = msg.Data, msg.Header
			}
			if err := nc.PublishMsg(answer); err != nil {
				return publishError(nc, answer, err)
			}
			answered++
			note = "answered"
		}
		out.show(time.Now(), msg, msg.Subject, note)
		if err := out.flush(); err != nil {
			return err
		}
	}
	// The last replies may still be buffered.
	if err := nc.FlushTimeout(c.timeout); err != nil && !nc.IsReconnecting() {
		return fmt.Errorf("the last replies may be lost: %w", natsError(err))
	}
	c.notice("%s answered", console.Plural(answered, "request"))
	return nil
}
