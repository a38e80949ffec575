package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/urfave/cli/v2"

	"shoal/command/cmdline"
	"shoal/command/console"
)

func consumerCommand(std console.Streams) *cli.Command {
	const args = "STREAM CONSUMER"
	return &cli.Command{
		Name:      "consumer",
		ArgsUsage: "ACTION",
		Usage:     "process the messages of a stream",
		Description: "A consumer is a position in a stream that the server keeps. It delivers each message until a client acknowledges it. " +
			"Clients of the same consumer share its messages.",
		Subcommands: subcommands(std,
			action{name: "ls", args: "[STREAM]", usage: "list consumers with their backlog", json: true, run: listConsumers},
			consumerAdd(),
			consumerEdit(),
			action{name: "info", args: args, usage: "show the settings and the position", json: true, run: showConsumer},
			consumerNext(),
			action{name: "pause", args: args + " TIME", usage: "deliver nothing for some time", run: pauseConsumer},
			action{name: "resume", args: args, usage: "end a pause", run: resumeConsumer},
			action{name: "rm", args: args, usage: "delete a consumer", destructive: true, run: removeConsumer},
		),
	}
}

// consumerSettings returns the flags for the settings that can change later.
func consumerSettings() *settings[jetstream.ConsumerConfig] {
	type config = jetstream.ConsumerConfig
	s := new(settings[config])
	s.text("description", "describe the consumer with `TEXT`", func(c *config, text string) { c.Description = text })
	s.list("filter", "deliver only subjects that match `PATTERN`", func(c *config, list []string) {
		if c.FilterSubject, c.FilterSubjects = "", list; len(list) == 1 {
			c.FilterSubject, c.FilterSubjects = list[0], nil
		}
	})
	s.duration("ack_wait", "deliver a message again after `TIME` without an acknowledgement", func(c *config, d time.Duration) { c.AckWait = d })
	s.count("max_deliver", "deliver a message at most `N` times", func(c *config, n int) { c.MaxDeliver = n })
	s.count("max_ack_pending", "wait while `N` messages are unacknowledged", func(c *config, n int) { c.MaxAckPending = n })
	return s
}

func consumerAdd() action {
	set := consumerSettings()
	var config jetstream.ConsumerConfig
	from := &cli.GenericFlag{
		Name: "from", Usage: "`START` with all messages, new ones, the last one, a sequence such as 42, or an age such as 2h", DefaultText: "all",
		Value: parser(func(text string) error { return setStart(&config, text) }),
	}
	return action{
		name: "add", args: "STREAM CONSUMER", usage: "create a durable pull consumer", flags: append(set.flags, from),
		description: "By default, a message is delivered again every 30s until it is acknowledged, and 1000 messages may be unacknowledged.",
		run: func(ctx context.Context, s *session) error {
			if config.Durable = s.arg(1); config.Durable == "" {
				return errors.New("the name of the consumer is empty")
			}
			c, err := s.js.CreateConsumer(ctx, s.arg(0), set.apply(config))
			if err != nil {
				return err
			}
			s.notice("Consumer %s has %s to deliver", s.arg(1), console.Plural(int(c.CachedInfo().NumPending), "message"))
			return nil
		},
	}
}

// setStart parses the value of --from.
func setStart(c *jetstream.ConsumerConfig, text string) error {
	var age time.Duration
	switch seq, _ := strconv.ParseUint(text, 10, 64); {
	case text == "all":
	case text == "new":
		c.DeliverPolicy = jetstream.DeliverNewPolicy
	case text == "last":
		c.DeliverPolicy = jetstream.DeliverLastPolicy
	case seq > 0:
		c.DeliverPolicy, c.OptStartSeq = jetstream.DeliverByStartSequencePolicy, seq
	case cmdline.Duration(&age).Set(text) == nil:
		c.DeliverPolicy, c.OptStartTime = jetstream.DeliverByStartTimePolicy, new(time.Now().Add(-age))
	default:
		return fmt.Errorf("%q is unknown, use all, new, last, a sequence or a time such as 2h", text)
	}
	return nil
}

// consumerInfo describes the pull or push consumer that the arguments name.
func (s *session) consumerInfo(ctx context.Context) (*jetstream.ConsumerInfo, error) {
	var c interface {
		CachedInfo() *jetstream.ConsumerInfo
	}
	c, err := s.js.Consumer(ctx, s.arg(0), s.arg(1))
	if errors.Is(err, jetstream.ErrNotPullConsumer) {
		c, err = s.js.PushConsumer(ctx, s.arg(0), s.arg(1))
	}
	if err != nil {
		return nil, err
	}
	return c.CachedInfo(), nil
}

func consumerEdit() action {
	set := consumerSettings()
	return action{
		name: "edit", args: "STREAM CONSUMER", usage: "change the filters or limits", flags: set.flags,
		description: "The value " + noLimit + " removes a limit. A new filter does not go back to messages that the old one skipped.",
		run: func(ctx context.Context, s *session) error {
			info, err := s.consumerInfo(ctx)
			switch {
			case err != nil:
			case len(set.changes) == 0:
				err = errNoChange
			case info.Config.DeliverSubject != "":
				_, err = s.js.UpdatePushConsumer(ctx, s.arg(0), set.apply(info.Config))
			default:
				_, err = s.js.UpdateConsumer(ctx, s.arg(0), set.apply(info.Config))
			}
			return s.done(err, "Consumer %s changed", s.arg(1))
		},
	}
}

func listConsumers(ctx context.Context, s *session) error {
	names := s.cli.Args().Slice()
	if len(names) == 0 {
		lister := s.js.StreamNames(ctx)
		if names = collect(lister.Name()); lister.Err() != nil {
			return lister.Err()
		}
	}
	list := []*jetstream.ConsumerInfo{}
	for _, name := range names {
		st, err := s.js.Stream(ctx, name)
		if errors.Is(err, jetstream.ErrStreamNotFound) && s.cli.NArg() == 0 {
			continue // deleted meanwhile
		} else if err != nil {
			return err
		}
		lister := st.ListConsumers(ctx)
		if list = append(list, collect(lister.Info())...); lister.Err() != nil {
			return lister.Err()
		}
	}
	table := rows{{"STREAM", "NAME", "PENDING", "UNACKNOWLEDGED", "REDELIVERED", "LAST DELIVERY"}}
	for _, i := range list {
		table.add(i.Stream, i.Name, withCommas(i.NumPending), withCommas(uint64(i.NumAckPending)), withCommas(uint64(i.NumRedelivered)), lastDelivery(i))
	}
	return s.printList(table, list, "There are no consumers; shoal consumer add creates one")
}

// lastDelivery describes the last delivery since the server started, and a pause.
func lastDelivery(i *jetstream.ConsumerInfo) string {
	text := "-"
	if i.Delivered.Last != nil {
		text = formatAge(*i.Delivered.Last)
	}
	if i.Paused {
		text += " (paused for " + formatPeriod(i.PauseRemaining.Round(time.Second)) + ")"
	}
	return text
}

func showConsumer(ctx context.Context, s *session) error {
	info, err := s.consumerInfo(ctx)
	if err != nil {
		return err
	}
	c := &info.Config
	var t rows
	t.field("name", info.Name)
	t.field("description", c.Description)
	t.field("stream", info.Stream)
	t.field("filter", cmp.Or(c.FilterSubject, strings.Join(c.FilterSubjects, ", ")))
	t.field("pushes to", c.DeliverSubject)
	t.field("ack_policy", enumName(c.AckPolicy))
	t.field("ack_wait", formatLimit(c.AckWait, formatPeriod))
	t.field("max_deliver", formatLimit(c.MaxDeliver, withCommas))
	t.field("max_ack_pending", formatLimit(c.MaxAckPending, withCommas))
	t.field("inactive_threshold", formatLimit(c.InactiveThreshold, formatPeriod))
	t.field("created", formatAge(info.Created))
	t.field("last delivery", lastDelivery(info))
	t.field("delivered up to", fmt.Sprintf("#%d", info.Delivered.Stream))
	t.field("acknowledged up to", fmt.Sprintf("#%d", info.AckFloor.Stream))
	t.field("pending", withCommas(info.NumPending))
	t.field("unacknowledged", withCommas(uint64(info.NumAckPending)))
	t.field("redelivered", withCommas(uint64(info.NumRedelivered)))
	t.field("waiting requests", withCommas(uint64(info.NumWaiting)))
	return s.print(t, info)
}

// consumerNext fetches one message at a time, so that it holds back no others when it ends.
func consumerNext() action {
	count, wait := 1, 2*time.Second
	var noAck, raw bool
	return action{
		name: "next", args: "STREAM CONSUMER", usage: "show and acknowledge the next messages",
		description: "Each message is acknowledged after it is printed. The exit status is 1 if no message arrives.",
		flags: []cli.Flag{
			countFlag("count", "take up to `N` messages", &count),
			&cli.GenericFlag{Name: "wait", Usage: "exit after `TIME` without a message", Value: cmdline.Duration(&wait)},
			&cli.BoolFlag{Name: "no_ack", Usage: "do not acknowledge, so that the messages are delivered again", Destination: &noAck},
			rawFlag(&raw),
		},
		run: func(ctx context.Context, s *session) error {
			c, err := s.js.Consumer(ctx, s.arg(0), s.arg(1))
			if err != nil {
				return err
			}
			ack := !noAck && c.CachedInfo().Config.AckPolicy != jetstream.AckNonePolicy
			for out := newPrinter(s.Out, raw); out.n < count; {
				msg, err := c.Next(jetstream.FetchMaxWait(wait))
				switch idle := errors.Is(err, nats.ErrTimeout); {
				case idle && out.n == 0:
					return fmt.Errorf("no message within %s", wait)
				case idle:
					return nil
				case err != nil:
					return err
				}
				if err := s.process(ctx, out, msg, ack); err != nil {
					return err
				}
			}
			return nil
		},
	}
}

// process prints a delivered message. If ack is set, it then waits until the server has stored the acknowledgement.
func (s *session) process(ctx context.Context, out *printer, msg jetstream.Msg, ack bool) error {
	meta, err := msg.Metadata()
	if err != nil {
		return err
	}
	notes := []string{withCommas(meta.NumPending) + " pending"}
	if meta.NumDelivered > 1 {
		notes = append(notes, fmt.Sprintf("delivery %d", meta.NumDelivered))
	}
	out.showStored(meta.Timestamp, meta.Sequence.Stream, &nats.Msg{Subject: msg.Subject(), Header: msg.Headers(), Data: msg.Data()}, notes...)
	if err := out.flush(); err != nil || !ack {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	return msg.DoubleAck(ctx)
}

func pauseConsumer(ctx context.Context, s *session) error {
	var d time.Duration
	if err := cmdline.Duration(&d).Set(s.arg(2)); err != nil {
		return err
	}
	until := time.Now().Add(d)
	_, err := s.js.PauseConsumer(ctx, s.arg(0), s.arg(1), until)
	return s.done(err, "Consumer %s paused until %s", s.arg(1), until.Format(time.DateTime))
}

func resumeConsumer(ctx context.Context, s *session) error {
	_, err := s.js.ResumeConsumer(ctx, s.arg(0), s.arg(1))
	return s.done(err, "Consumer %s resumed", s.arg(1))
}

func removeConsumer(ctx context.Context, s *session) error {
	info, err := s.consumerInfo(ctx)
	if err != nil {
		return err
	}
	if err := s.confirm("consumer %s, which has %s left", s.arg(1), console.Plural(int(info.NumPending)+info.NumAckPending, "message")); err != nil {
		return err
	}
	return s.done(s.js.DeleteConsumer(ctx, s.arg(0), s.arg(1)), "Consumer %s deleted", s.arg(1))
}
