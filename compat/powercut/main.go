package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"shoal/compat/internal/broker"
	"shoal/compat/internal/ledger"
	"shoal/compat/internal/loopdisk"
)

const usage = `Usage: powercut [options]

Crashes nats-server and shoal under load, and counts the acknowledged messages
that they still have. The faults are:

  power  cuts the power of a disk: all writes that are not synced are lost
  kill   kill -9
  full   fills the disk, and frees it again (shoal only)
  hang   blocks the disk while core messages flow (shoal only)

All but kill need root. They use new file systems in image files under $TMPDIR,
and touch no other. SHOAL_BIN and NATS_SERVER_BIN can name prebuilt servers.

Exit status: 0 shoal kept every promise, 1 it did not or the test could not run,
2 wrong usage.

`

// options holds the command-line flags.
type options struct {
	fault      fault
	rounds     int
	loadTime   time.Duration
	candidates []candidate
}

func main() {
	opts, err := parseFlags(os.Args[1:])
	if err != nil {
		fmt.Fprintln(os.Stderr, "powercut:", err)
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	err = run(ctx, opts)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "powercut:", err)
		os.Exit(1)
	}
}

func parseFlags(args []string) (o options, err error) {
	fs := flag.NewFlagSet("powercut", flag.ExitOnError)
	name := fs.String("fault", "power", "power, kill, full or hang")
	only := fs.String("only", "", "run only the servers whose name matches this `regexp`")
	fs.IntVar(&o.rounds, "rounds", 5, "number of faults for each server")
	fs.DurationVar(&o.loadTime, "load", 2*time.Second, "average `time` of load before a fault")
	fs.Usage = func() {
		fmt.Fprint(fs.Output(), usage)
		fs.PrintDefaults()
	}
	_ = fs.Parse(args) // exits on an error
	pattern, err := regexp.Compile(*only)
	if err != nil {
		return o, fmt.Errorf("--only: %w", err)
	}
	o.fault = faults[*name]
	o.candidates = slices.DeleteFunc(slices.Clone(candidates), func(c candidate) bool {
		return !pattern.MatchString(c.name) || o.fault.shoalOnly && c.name != shoal.name
	})
	switch {
	case fs.NArg() > 0:
		err = fmt.Errorf("unknown argument %q", fs.Arg(0))
	case o.fault.inject == nil:
		err = errors.New("--fault must be power, kill, full or hang")
	case o.rounds < 1 || o.loadTime <= 0:
		err = errors.New("--rounds and --load must be positive")
	case len(o.candidates) == 0:
		err = errors.New("--only matches no server")
	}
	return o, err
}

func run(ctx context.Context, opts options) (err error) {
	const hint = "--fault kill works without"
	if opts.fault.diskSize > 0 && os.Geteuid() != 0 {
		return errors.New("cannot run: mounting a loop device needs root; " + hint)
	}
	dir, err := os.MkdirTemp("", "shoal-powercut-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if dir, err = filepath.EvalSymlinks(dir); err != nil {
		return err
	}
	broker.UseBuildDir(dir)
	var d *loopdisk.Disk
	if opts.fault.diskSize > 0 {
		if d, err = loopdisk.New(dir, opts.fault.diskSize); err != nil {
			return fmt.Errorf("cannot run: no ext4 file system in a loop device (%w); %s", err, hint)
		}
		defer func() { err = errors.Join(err, d.Unmount()) }()
		dir = d.Dir()
	}
	rows := [][]string{{fmt.Sprint(opts.rounds, " ", opts.fault.title), "acknowledged", "found again", "lost", "doubled",
		"out of order", "AckSync confirmed", "delivered again", "other"}}
	for _, c := range opts.candidates {
		fmt.Fprint(os.Stderr, c.name, " ")
		t := &trial{candidate: c, ctx: ctx, dir: dir, disk: d, loadTime: opts.loadTime, progress: os.Stderr}
		total, trialErr := t.run(opts.fault.inject, opts.rounds)
		fmt.Fprintln(os.Stderr)
		switch {
		case ctx.Err() != nil:
			return errors.New("interrupted")
		case trialErr != nil:
			err = errors.Join(err, trialErr)
			continue
		case c.name == shoal.name && total.Violations() > 0:
			err = errors.Join(err, errors.New("shoal broke a promise"))
		}
		rows = append(rows, append([]string{c.name}, cells(total)...))
	}
	if len(rows) > 1 {
		writeTable(os.Stdout, rows)
	}
	return err
}

func cells(t ledger.Tally) (cells []string) {
	for _, n := range []int{t[ledger.Acknowledged], t[ledger.Acknowledged] - t[ledger.Lost], t[ledger.Lost], t[ledger.Doubled], t[ledger.Misplaced],
		t[ledger.Confirmed], t[ledger.Forgotten], t[ledger.Withdrawn] + t[ledger.Invented] + t[ledger.Skipped]} {
		text := strconv.Itoa(n)
		for i := len(text) - 3; i > 0; i -= 3 {
			text = text[:i] + "," + text[i:]
		}
		cells = append(cells, text)
	}
	return cells
}

// writeTable prints a Markdown table whose head is the first row.
func writeTable(w io.Writer, rows [][]string) {
	lines, rule := make([]string, len(rows)), ""
	for column := range rows[0] {
		width := 0
		for _, row := range rows {
			width = max(width, len(row[column]))
		}
		format, end := "| %*s ", ":"
		if column == 0 {
			format, end = "| %-*s ", "-"
		}
		rule += "|" + strings.Repeat("-", width+1) + end
		for i, row := range rows {
			lines[i] += fmt.Sprintf(format, width, row[column])
		}
	}
	fmt.Fprintf(w, "\n%s|\n", strings.Join(slices.Insert(lines, 1, rule), "|\n"))
}
