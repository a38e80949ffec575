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

func requestCommand(std console.Streams) *cli.Command {
	c := newClient(std)
	var headers cli.StringSlice
	var raw bool
	replies := 1
	const category = "Request"
	return &cli.Command{
		Name:        "request",
		Usage:       "send a request and show the replies",
		ArgsUsage:   "SUBJECT [BODY]",
		Description: "Sends BODY and waits for replies until --timeout. If BODY is - or missing, it is read from standard input.",
		Flags: append([]cli.Flag{
			&cli.StringSliceFlag{Category: category, Name: "H", Aliases: []string{"header"},
				Usage: "add the header `KEY:VALUE`; can be repeated", Destination: &headers},
			&cli.GenericFlag{Category: category, Name: "replies", Usage: "wait for `N` replies; 0 collects all replies until the timeout",
				Value: cmdline.Int(&replies, 0, math.MaxInt32)},
			&cli.BoolFlag{Category: category, Name: "raw", Usage: "print only payloads, each followed by a newline", Destination: &raw},
		}, c.flags()...),
		Action: func(ctx *cli.Context) error {
			if err := checkArgs(ctx, 1, 2); err != nil {
				return err
			}
			header, err := parseHeaders(headers.Value())
			if err != nil {
				return err
			}
			msg := &nats.Msg{Subject: ctx.Args().First(), Header: header}
			return c.request(ctx.Context, ctx.Args(), msg, replies, newPrinter(std.Out, raw))
		},
	}
}

// request sends msg with the body that args selects and prints up to wanted replies. If wanted is 0, it
// prints all replies until the timeout.
func (c *client) request(ctx context.Context, args cli.Args, msg *nats.Msg, wanted int, out *printer) error {
	if err := checkSubject(msg.Subject, false); err != nil {
		return err
	}
	nc, err := c.connect("request", false)
	if err != nil {
		return err
	}
	defer nc.Close()
	if msg.Data, err = c.body(nc, args.Tail()); err != nil {
		return err
	}
	ctx, stop := console.UntilInterrupted(ctx)
	defer stop()
	msg.Reply = nc.NewRespInbox()
	inbox, err := nc.SubscribeSync(msg.Reply)
	if err != nil {
		return natsError(err)
	}
	asked := time.Now()
	if err := nc.PublishMsg(msg); err != nil {
		return publishError(nc, msg, err)
	}
	timed, cancel := context.WithDeadline(ctx, asked.Add(c.timeout))
	defer cancel()
	for wanted == 0 || out.n < wanted {
		reply, err := inbox.NextMsgWithContext(timed)
		if err != nil || isNoResponders(reply) {
			return errors.Join(out.flush(), c.requestEnd(ctx, nc, msg.Subject, wanted, out.n, err))
		}
		out.show(time.Now(), reply, "", "after "+formatDuration(time.Since(asked)))
		if err := out.flush(); err != nil {
			return err
		}
	}
	return nil
}

// requestEnd reports why the wait for replies ended. It returns nil for a normal end.
func (c *client) requestEnd(ctx context.Context, nc *nats.Conn, subject string, wanted, got int, err error) error {
	last := nc.LastError()
	switch {
	case ctx.Err() != nil, wanted == 0 && got > 0 && errors.Is(err, context.DeadlineExceeded):
		c.notice("%s received", console.Plural(got, "reply"))
		return nil
	case err == nil, errors.Is(err, nats.ErrNoResponders):
		return fmt.Errorf("nobody answers requests on %s (no responders)", subject)
	case last != nil:
		return fmt.Errorf("the request to %s failed: %w", subject, natsError(last))
	case !errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("the request to %s failed: %w", subject, natsError(err))
	case got > 0:
		return fmt.Errorf("%s of %d within %s", console.Plural(got, "reply"), wanted, c.timeout)
	}
	return fmt.Errorf("no reply from %s within %s", subject, c.timeout)
}

// isNoResponders reports whether msg is the server's status for a request without subscribers.
func isNoResponders(msg *nats.Msg) bool {
	return len(msg.Data) == 0 && msg.Header.Get("Status") == "503"
}

// formatDuration formats d with about three significant digits.
func formatDuration(d time.Duration) string {
	switch {
	case d < time.Millisecond:
		return d.Round(time.Microsecond).String()
	case d < time.Second:
		return d.Round(10 * time.Microsecond).String()
	}
	return d.Round(10 * time.Millisecond).String()
}
