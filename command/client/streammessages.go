package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/urfave/cli/v2"

	"shoal/command/cmdline"
	"shoal/command/console"
)

const (
	// maxInFlight and maxBytesInFlight limit the publishes that wait for their acknowledgement.
	maxInFlight      = 1024
	maxBytesInFlight = 16 << 20
	// followInterval is the time between requests for new messages.
	followInterval = 200 * time.Millisecond
)

func rawFlag(raw *bool) cli.Flag {
	return &cli.BoolFlag{Name: "raw", Usage: "print only payloads, each followed by a newline", Destination: raw}
}

// countFlag returns a flag for a positive number. A default of 0 is not shown.
func countFlag(name, usage string, n *int) cli.Flag {
	value := cmdline.Int(n, 1, math.MaxInt)
	if *n == 0 {
		value = parser(value.Set)
	}
	return &cli.GenericFlag{Name: name, Usage: usage, Value: value}
}

func streamPub() action {
	var headers cli.StringSlice
	count := 1
	return action{
		name: "pub", args: "SUBJECT [BODY]", usage: "publish a message and wait until it is stored",
		description: "If BODY is - or missing, it is read from standard input. With -H Nats-Msg-Id:ID, a retry stores no duplicate.",
		flags: []cli.Flag{
			&cli.StringSliceFlag{Name: "H", Aliases: []string{"header"}, Usage: "add the header `KEY:VALUE`; can be repeated", Destination: &headers},
			countFlag("count", "publish the message `N` times", &count),
		},
		run: func(ctx context.Context, s *session) (err error) {
			msg := &nats.Msg{Subject: s.arg(0)}
			if err := checkSubject(msg.Subject, false); err != nil {
				return err
			}
			if msg.Header, err = parseHeaders(headers.Value()); err != nil {
				return err
			}
			if msg.Data, err = s.body(s.nc, s.cli.Args().Tail()); err != nil {
				return err
			}
			stored, last, err := s.store(ctx, msg, count)
			switch {
			case stored > 0:
				s.notice("%s stored in %s, up to #%d", console.Plural(stored, "message"), last.Stream, last.Sequence)
			case last != nil:
				s.notice("%s has this message already, as #%d", last.Stream, last.Sequence)
			case errors.Is(err, jetstream.ErrNoStreamResponse):
				return fmt.Errorf("no stream stores %s, see shoal stream ls", msg.Subject)
			}
			return err
		},
	}
}

// store publishes msg count times. It returns the number of new messages and the last acknowledgement. After a
// refusal or ctrl-C, it still counts the publishes in flight.
func (s *session) store(ctx context.Context, msg *nats.Msg, count int) (stored int, last *jetstream.PubAck, err error) {
	sending, stop := console.UntilInterrupted(ctx)
	defer stop()
	bar := newProgressBar(s.Err, count == 1)
	defer bar.erase()
	timeout := time.NewTimer(s.timeout)
	defer timeout.Stop()
	inFlight := make(chan jetstream.PubAckFuture, min(maxInFlight, 1+maxBytesInFlight/msg.Size()))
	for sent := 0; ; {
		for ; sent < count && len(inFlight) < cap(inFlight) && err == nil && sending.Err() == nil; sent++ {
			future, err := s.js.PublishMsgAsync(&nats.Msg{Subject: msg.Subject, Header: msg.Header, Data: msg.Data}, jetstream.WithRetryAttempts(0))
			if err != nil {
				return stored, last, publishError(s.nc, msg, err)
			}
			inFlight <- future
		}
		if len(inFlight) == 0 {
			return stored, last, cmp.Or(err, sending.Err())
		}
		future := <-inFlight
		timeout.Reset(s.timeout)
		select {
		case last = <-future.Ok():
			if !last.Duplicate {
				stored++
			}
		case err = <-future.Err():
		case <-timeout.C:
			return stored, last, nats.ErrTimeout
		case <-ctx.Done():
			return stored, last, ctx.Err()
		}
		bar.draw("storing", float64(stored)/float64(count), "")
	}
}

// streamView reads without a consumer, because a consumer would take messages from a work queue.
func streamView() action {
	var from, count int
	var follow, raw bool
	return action{
		name: "view", args: "STREAM [PATTERN]", usage: "show the stored messages",
		description: "Shows the messages whose subjects match PATTERN, oldest first. It changes nothing, even in a work queue.",
		flags: []cli.Flag{
			countFlag("from", "start at this `SEQUENCE`", &from),
			countFlag("count", "exit after `N` messages", &count),
			&cli.BoolFlag{Name: "follow", Usage: "wait for new messages, until ctrl-C", Destination: &follow},
			rawFlag(&raw),
		},
		run: func(ctx context.Context, s *session) error {
			pattern := cmp.Or(s.arg(1), ">")
			st, err := s.js.Stream(ctx, s.arg(0))
			if err := cmp.Or(checkSubject(pattern, true), err); err != nil {
				return err
			}
			ctx, stop := console.UntilInterrupted(ctx)
			defer stop()
			out := newPrinter(s.Out, raw)
			end := st.CachedInfo().State.LastSeq
			for next := uint64(max(from, 1)); (count == 0 || out.n < count) && (follow || next <= end); {
				msg, err := st.GetMsg(ctx, next, jetstream.WithGetMsgSubject(pattern))
				switch atEnd := errors.Is(err, jetstream.ErrMsgNotFound); {
				case ctx.Err() != nil, atEnd && !follow:
					return nil
				case atEnd:
					time.Sleep(followInterval)
					continue
				case err != nil:
					return err
				}
				if err := printStored(out, msg); err != nil {
					return err
				}
				next = msg.Sequence + 1
			}
			return nil
		},
	}
}

// printStored prints a message without the headers that a direct get adds.
func printStored(out *printer, msg *jetstream.RawStreamMsg) error {
	for _, name := range []string{jetstream.StreamHeader, jetstream.SubjectHeader, jetstream.SequenceHeader, jetstream.TimeStampHeaer} {
		msg.Header.Del(name)
	}
	out.showStored(msg.Time, msg.Sequence, &nats.Msg{Subject: msg.Subject, Header: msg.Header, Data: msg.Data})
	return out.flush()
}

func streamGet() action {
	var raw bool
	return action{
		name: "get", args: "STREAM [SEQUENCE|SUBJECT]", usage: "show one message", flags: []cli.Flag{rawFlag(&raw)},
		description: "Shows the message with that sequence, the last message of that subject, or the last message of the stream.",
		run: func(ctx context.Context, s *session) error {
			which := cmp.Or(s.arg(1), ">")
			st, err := s.js.Stream(ctx, s.arg(0))
			if err := cmp.Or(checkSubject(which, true), err); err != nil {
				return err
			}
			var msg *jetstream.RawStreamMsg
			if seq, _ := strconv.ParseUint(which, 10, 64); seq > 0 {
				msg, err = st.GetMsg(ctx, seq)
			} else {
				msg, err = st.GetLastMsgForSubject(ctx, which)
			}
			if err != nil {
				return err
			}
			return printStored(newPrinter(s.Out, raw), msg)
		},
	}
}

func listSubjects(ctx context.Context, s *session) error {
	pattern := cmp.Or(s.arg(1), ">")
	st, err := s.js.Stream(ctx, s.arg(0))
	if err := cmp.Or(checkSubject(pattern, true), err); err != nil {
		return err
	}
	info, err := st.Info(ctx, jetstream.WithSubjectFilter(pattern))
	if err != nil {
		return err
	}
	table := rows{{"SUBJECT", "MESSAGES"}}
	for _, subject := range slices.Sorted(maps.Keys(info.State.Subjects)) {
		table.add(subject, withCommas(info.State.Subjects[subject]))
	}
	return s.printList(table, info.State.Subjects, "There are no such messages")
}

func removeMessage(ctx context.Context, s *session) error {
	var seq int
	st, err := s.js.Stream(ctx, s.arg(0))
	if err := cmp.Or(cmdline.Int(&seq, 1, math.MaxInt).Set(s.arg(1)), err); err != nil {
		return err
	}
	msg, err := st.GetMsg(ctx, uint64(seq))
	if err != nil {
		return err
	}
	if err := s.confirm("message #%d with the subject %s", seq, escape(msg.Subject)); err != nil {
		return err
	}
	return s.done(st.DeleteMsg(ctx, uint64(seq)), "Message #%d deleted", seq)
}

func streamPurge() action {
	var keep int
	return action{
		name: "purge", args: "STREAM [PATTERN]", usage: "delete all messages, or those of some subjects", destructive: true,
		flags: []cli.Flag{countFlag("keep", "keep the newest `N` of these messages", &keep)},
		run: func(ctx context.Context, s *session) error {
			st, err := s.js.Stream(ctx, s.arg(0))
			if err != nil {
				return err
			}
			what := "all messages of " + s.arg(0)
			if s.cli.NArg() > 1 {
				// An empty pattern, as from an unset variable, must not match everything.
				if err := checkSubject(s.arg(1), true); err != nil {
					return err
				}
				what += " that match " + s.arg(1)
			}
			if keep > 0 {
				what += fmt.Sprintf(", except the newest %d", keep)
			}
			if err := s.confirm("%s", what); err != nil {
				return err
			}
			return s.done(st.Purge(ctx, jetstream.WithPurgeSubject(s.arg(1)), jetstream.WithPurgeKeep(uint64(keep))), "Deleted %s", what)
		},
	}
}
