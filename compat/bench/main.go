package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"
)

const (
	exitOK       = 0
	exitFailed   = 1
	exitUsage    = 2
	exitMissed   = 3
	exitDelivery = 4
)

// options holds the command-line flags.
type options struct {
	streams bool
	alone   bool
	quick   bool
	json    bool
	list    bool
	only    *regexp.Regexp
	pairs   int
	procs   int
	shoal   string
	nats    string
	before  string
	root    string

	idleStreams   int
	idleConsumers int
	idleSetup     time.Duration
	idleFaults    bool
	warmUp        time.Duration
}

// Lock the main goroutine to the main thread. It starts all children, and each child dies with the thread
// that started it.
func init() { runtime.LockOSThread() }

func main() {
	opts, err := parseFlags(os.Args[1:])
	if errors.Is(err, flag.ErrHelp) {
		os.Exit(exitOK)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(exitUsage)
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	code, err := run(ctx, opts)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
	}
	os.Exit(code)
}

const usage = `Usage: bench [options]

Measures shoal and nats-server in turn on this machine and prints the ratios.
--list prints the row names. A row with a node count runs on a full mesh:
publishers and requesters use the first node, subscribers and responders use the
others, and CPU and memory are totals for all nodes. "100k subscriptions
announced" is the time from the start of a second node until its /routez counts
all subscriptions of the first. One message per subscription verifies the count.

--streams measures durable streams instead, against nats-server with its defaults
and with sync_interval: always. The stores are in $TMPDIR, which must be on a
real disk. With --quick each row runs once, on a tenth of the data. Rows that
begin with R3 run on three nodes: --only ^R3 selects them, --only '^[^R]' the rest.

Exit status: 0 all floors met, 1 the benchmark could not run, 2 wrong usage,
3 a floor was missed, 4 a server had a delivery fault.

`

func parseFlags(args []string) (options, error) {
	var o options
	var only string
	fs := flag.NewFlagSet("bench", flag.ContinueOnError)
	fs.BoolVar(&o.streams, "streams", false, "measure the rows for streams, about ten minutes")
	fs.IntVar(&o.idleStreams, "idle_streams", defaultIdleStreams, "streams of the idle rows")
	fs.IntVar(&o.idleConsumers, "idle_consumers", defaultIdleConsumers, "consumers of each of these streams")
	fs.BoolVar(&o.idleFaults, "idle_faults", false, "with --alone: the R3 idle row also forces a seal, and kills and restarts a node")
	fs.DurationVar(&o.warmUp, "warm_up", warmUpTime, "`time` that streams get publishes before the measurement")
	fs.DurationVar(&o.idleSetup, "idle_setup", 2*time.Minute, "`time` that a server gets to create them")
	fs.BoolVar(&o.alone, "alone", false, "with --streams: leave out nats-server, for profiling or with --before")
	fs.BoolVar(&o.quick, "quick", false, "seven rows, three pairs, about two minutes")
	fs.BoolVar(&o.json, "json", false, "one JSON line per row on stdout instead of the table")
	fs.BoolVar(&o.list, "list", false, "print the names of the rows and exit")
	fs.StringVar(&only, "only", "", "measure only the rows whose name matches this `regexp`")
	fs.IntVar(&o.pairs, "pairs", 0, "counted pairs per row (5; 3 with --quick or --streams)")
	fs.IntVar(&o.procs, "procs", runtime.NumCPU(), "GOMAXPROCS of every server")
	fs.StringVar(&o.shoal, "shoal", "", "measure this shoal `binary` instead of building it")
	fs.StringVar(&o.nats, "nats", "", "measure against this nats-server `binary` instead of building it")
	fs.StringVar(&o.before, "before", "", "also measure this earlier shoal `binary`, and compare the two builds")
	fs.StringVar(&o.root, "root", "", "root of the shoal repository (found from the working directory)")
	fs.Usage = func() {
		fmt.Fprint(fs.Output(), usage)
		fs.PrintDefaults()
	}
	if err := fs.Parse(args); err != nil {
		return o, err
	}
	if fs.NArg() > 0 {
		return o, fmt.Errorf("unknown argument %q", fs.Arg(0))
	}
	var err error
	if o.only, err = regexp.Compile(only); err != nil {
		return o, fmt.Errorf("--only: %w", err)
	}
	switch {
	case o.alone && !o.streams:
		return o, errors.New("--alone needs --streams")
	case o.idleFaults && !o.alone:
		return o, errors.New("--idle_faults needs --alone")
	case o.pairs == 0 && o.quick && o.streams:
		o.pairs = 1
	case o.pairs == 0 && (o.quick || o.streams):
		o.pairs = 3
	case o.pairs == 0:
		o.pairs = 5
	case o.pairs < 1 || o.pairs > 100:
		return o, errors.New("--pairs must be from 1 to 100")
	}
	if o.idleStreams < 1 || o.idleConsumers < 1 || o.idleSetup <= 0 || o.warmUp <= 0 {
		return o, errors.New("--idle_streams, --idle_consumers, --idle_setup and --warm_up must be positive")
	}
	if o.procs < 1 || o.procs > 1024 {
		return o, errors.New("--procs must be from 1 to 1024")
	}
	return o, nil
}

// run runs the benchmark and returns the exit status.
func run(ctx context.Context, opts options) (int, error) {
	rows, titles := selectRows(opts), rowNames(opts)
	if opts.list {
		for _, name := range titles {
			fmt.Println(name)
		}
		return exitOK, nil
	}
	if len(titles) == 0 {
		return exitUsage, errors.New("--only matches no row; --list names them")
	}
	if runtime.GOOS != "linux" {
		return exitFailed, errors.New("the benchmark needs Linux: it reads the servers' CPU time and memory from /proc")
	}
	root, err := findRoot(opts.root)
	if err != nil {
		return exitFailed, err
	}
	dir, err := os.MkdirTemp("", "shoal-bench-")
	if err != nil {
		return exitFailed, err
	}
	defer os.RemoveAll(dir)

	b := &bench{opts: opts, dir: dir, log: os.Stderr}
	if slices.ContainsFunc(rows, func(s scenario) bool { return s.tls }) {
		if err := b.prepareTLS(); err != nil {
			return exitFailed, fmt.Errorf("cannot make a certificate: %w", err)
		}
	}
	if err := b.build(ctx, root); err != nil {
		return exitFailed, err
	}
	if opts.streams {
		return b.runStreams(ctx, root)
	}
	report := report{machine: describeMachine(root), opts: opts, versions: map[string]string{}}
	for i, s := range rows {
		fmt.Fprintf(b.log, "[%d/%d] %s: ", i+1, len(rows), s.name)
		res, err := b.measure(ctx, s)
		if err != nil {
			fmt.Fprintln(b.log)
			return exitFailed, fmt.Errorf("%s: %w", s.name, err)
		}
		fmt.Fprintln(b.log, res.summary())
		for name, v := range res.versions {
			report.versions[name] = v
		}
		report.rows = append(report.rows, res)
		if opts.json {
			if err := res.writeJSON(os.Stdout); err != nil {
				return exitFailed, err
			}
		}
	}
	if opts.json {
		err = report.writeJSONSummary(os.Stdout)
	} else {
		err = report.write(os.Stdout)
	}
	if err != nil {
		return exitFailed, err
	}
	return report.verdict()
}

// rowNames returns the names of the selected rows.
func rowNames(opts options) (list []string) {
	for _, s := range selectRows(opts) {
		list = append(list, s.name)
	}
	if opts.streams {
		for _, r := range selectStreamRows(opts) {
			list = append(list, r.name)
		}
	}
	return list
}

// selectRows returns the selected rows for core messaging.
func selectRows(opts options) []scenario {
	var rows []scenario
	for _, s := range scenarios {
		if !opts.streams && (!opts.quick || s.quick) && (opts.only == nil || opts.only.MatchString(s.name)) {
			rows = append(rows, s)
		}
	}
	return rows
}

// findRoot returns the repository's root: the given one, or the nearest
// directory above the working directory that holds this program's module.
func findRoot(given string) (string, error) {
	dir := given
	if dir == "" {
		wd, err := os.Getwd()
		if err != nil {
			return "", err
		}
		dir = wd
	}
	dir, err := filepath.Abs(dir)
	if err != nil {
		return "", err
	}
	for d := dir; ; d = filepath.Dir(d) {
		if mod, err := os.ReadFile(filepath.Join(d, "compat", "go.mod")); err == nil && strings.Contains(string(mod), "module shoal/compat") {
			return d, nil
		}
		if given != "" || d == filepath.Dir(d) {
			return "", fmt.Errorf("%s is not inside the shoal repository; use --root", dir)
		}
	}
}
