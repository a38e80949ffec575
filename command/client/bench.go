package client

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"time"

	"github.com/urfave/cli/v2"

	"shoal/command/cmdline"
	"shoal/command/console"
	"shoal/loadtest"
)

// bench implements `shoal bench`. It parses the flags and prints the results; package [loadtest] does the
// measuring.
type bench struct {
	*client
	config     loadtest.Config
	request    bool
	json, csv  bool
	noProgress bool
}

const (
	// maxClients catches typing errors. One machine has too few ports for many more connections.
	maxClients = 20_000
	// The default run is long enough for stable figures and short enough to repeat often.
	defaultBenchTime = 5 * time.Second
	defaultWarmup    = 500 * time.Millisecond
)

func benchCommand(std console.Streams) *cli.Command {
	b := &bench{client: newClient(std)}
	// The timeout also limits the wait for a missing message.
	b.timeout = 5 * time.Second
	b.config = loadtest.Config{Pubs: 1, Subs: 1, Size: 128, Subjects: 1, Duration: defaultBenchTime, Warmup: defaultWarmup}
	return &cli.Command{
		Name:      "bench",
		Usage:     "measure throughput and latency of a server",
		ArgsUsage: "[SUBJECT]",
		Description: "Publishes to SUBJECT, or to a random subject, and measures how fast the messages reach the subscribers. The " +
			"exit status is 1 if any message is lost, duplicated or out of order. With several servers, the clients are " +
			"spread over all of them. ctrl-C stops early and prints the results so far.",
		Flags:  append(b.flags(), b.client.flags()...),
		Action: b.run,
	}
}

func (b *bench) flags() []cli.Flag {
	const load, shown = "Load", "Output"
	number := func(name, usage, text string, n *int, min, max int) cli.Flag {
		return &cli.GenericFlag{Category: load, Name: name, Usage: usage, DefaultText: text,
			Value: cmdline.Int(n, min, max)}
	}
	c := &b.config
	return []cli.Flag{
		number("pubs", "`N` publishers, or requesters", "", &c.Pubs, 1, maxClients),
		number("subs", "`N` subscribers, each of which gets every message; 0 measures only publishing", "", &c.Subs, 0, maxClients),
		&cli.StringFlag{Category: load, Name: "queue", Usage: "put the subscribers in this queue `GROUP`", Destination: &c.Group},
		&cli.BoolFlag{Category: load, Name: "request", Usage: "send requests to the subscribers or, with --subs 0, to an existing service", Destination: &b.request},
		&cli.GenericFlag{Category: load, Name: "size", Usage: "`SIZE` of a message", Value: cmdline.Size(&c.Size, 64<<20)},
		number("subjects", "publish to `N` different subjects in turn, SUBJECT.0 and so on", "", &c.Subjects, 1, 1_000_000),
		number("msgs", "stop after `N` messages in total", "no limit", &c.Msgs, 1, math.MaxInt32),
		&cli.GenericFlag{Category: load, Name: "duration", Usage: "stop after this `TIME`", Value: cmdline.Duration(&c.Duration)},
		&cli.GenericFlag{Category: load, Name: "warmup", Usage: "publish for this `TIME` before measuring; 0 skips the warmup", Value: cmdline.DurationOrZero(&c.Warmup)},
		number("rate", "publish `N` messages per second in total; latency counts from when a message was due", "full speed", &c.Rate, 1, 100_000_000),
		number("in_flight", "at full speed, publishers wait when `N` of their messages have not arrived yet",
			"1 request, or a few MB of messages", &c.InFlight, 1, 10_000_000),
		&cli.BoolFlag{Category: shown, Name: "json", Usage: "write the results as a JSON object", Destination: &b.json},
		&cli.BoolFlag{Category: shown, Name: "csv", Usage: "write the results as CSV with a header line", Destination: &b.csv},
		&cli.BoolFlag{Category: shown, Name: "no_progress", Usage: "hide the progress bar; it appears only on a terminal", Destination: &b.noProgress},
	}
}

// run runs the benchmark and prints the result.
func (b *bench) run(ctx *cli.Context) error {
	if err := b.configure(ctx); err != nil {
		return err
	}
	running, stop := console.UntilInterrupted(ctx.Context)
	defer stop()
	targets, err := b.targets(running)
	if err != nil {
		return err
	}
	b.config.Targets = targets
	bar := newProgressBar(b.Err, b.noProgress)
	result, err := loadtest.Run(running, b.config, bar.show)
	bar.erase()
	if result == nil {
		return err
	}
	if err != nil {
		result.Error = err.Error()
	}
	return errors.Join(b.write(result), err)
}

// configure validates the combination of flags and fills in the defaults.
func (b *bench) configure(ctx *cli.Context) error {
	c := &b.config
	c.Timeout = b.timeout
	c.Mode = loadtest.PubSub
	switch {
	case ctx.NArg() > 1:
		return checkArgs(ctx, 0, 1)
	case b.json && b.csv:
		return errors.New("--json: cannot be combined with --csv")
	case ctx.IsSet("msgs") && ctx.IsSet("duration"):
		return errors.New("--msgs: cannot be combined with --duration")
	case ctx.IsSet("rate") && ctx.IsSet("in_flight"):
		return errors.New("--in_flight: cannot be combined with --rate, it applies only at full speed")
	case b.request && c.Subs == 0 && ctx.NArg() == 0:
		return errors.New("--subs: without responders, requests need the SUBJECT of an existing service")
	case b.request:
		c.Mode = loadtest.Request
	case c.Group != "":
		c.Mode = loadtest.Queue
	}
	if c.Mode != loadtest.PubSub && c.Group == "" {
		c.Group = "bench"
	}
	c.Subject = ctx.Args().First()
	if ctx.NArg() == 0 {
		c.Subject = fmt.Sprintf("bench.%08x", rand.Uint32())
	}
	if err := errors.Join(checkSubject(c.Subject, false), checkQueue(c.Group)); err != nil {
		return err
	}
	if err := c.Validate(); err != nil {
		return fmt.Errorf("--%w", err)
	}
	return nil
}

// write prints the result in the selected format.
func (b *bench) write(result *loadtest.Result) error {
	var err error
	switch {
	case b.json:
		err = writeJSON(b.Out, result)
	case b.csv:
		err = writeCSV(b.Out, result)
	default:
		err = writeReport(b.Out, result)
	}
	if err != nil {
		return fmt.Errorf("cannot write to standard output: %w", console.Cause(err))
	}
	return nil
}
