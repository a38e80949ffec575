package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"shoal/compat/internal/broker"
)

// checker holds the settings of a run.
type checker struct {
	dir      string    // for all files
	programs [2]string // the old and the new build
	upgrades int       // in a row
	rounds   int       // of a measurement
	rate     int       // messages per second of each publisher
	short    bool      // skips long waits, and checks that need a quiet machine
	logf     func(format string, args ...any)
}

// row is a line of the report.
type row struct {
	name, title string
	goal, floor float64
	unit        string
	measure     measurement
}

func (c *checker) rows() []row {
	turns := fmt.Sprintf("faults in %d upgrades, ", c.upgrades)
	return []row{
		{"plain", turns + "plain routes", 0, 0, "", c.turns(routes{})},
		{"pool", turns + "pools of routes", 0, 0, "", c.turns(routes{pool: true})},
		{"tls", turns + "routes with TLS", 0, 0, "", c.turns(routes{tls: true})},
		{"compressed", turns + "compressed routes", 0, 0, "", c.turns(routes{compressed: true})},
		{"failures", "faults when the new program fails", 0, 0, "", c.failures},
		{"pause", "pause, 100 connections", 5, 20, " ms", c.pause(crowd{plain: 100, subscriptions: 1})},
		{"hang", "the same when the new program hangs", 107, 122, " ms", c.hang},
		{"large", "pause, 10,000 with 100,000 subscriptions", 40, 100, " ms", c.pause(crowd{plain: 10000, subscriptions: 10})},
		{"large-tls", "pause, 2,000 of them with TLS", 50, 120, " ms", c.pause(crowd{plain: 8000, tls: 2000, subscriptions: 10})},
		{"relay", "memory of the relay for each TLS client", 10, 30, " kB", c.relayMemory},
	}
}

func main() {
	actAsStandIn()
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "upgrades:", err)
		os.Exit(1)
	}
}

func run() (err error) {
	c := &checker{logf: func(string, ...any) {}}
	var names []string
	for _, r := range c.rows() {
		names = append(names, r.name)
	}
	list := flag.String("rows", strings.Join(names, ","), "the rows to measure")
	source := flag.String("source", ".", "the root of the repository")
	verbose := flag.Bool("v", false, "print every upgrade")
	flag.StringVar(&c.programs[0], "old", "", "the old program (default: the last release that can upgrade, or the source with another version)")
	flag.StringVar(&c.programs[1], "new", "", "the new program (default: built from the source)")
	flag.IntVar(&c.upgrades, "upgrades", 20, "upgrades in a row")
	flag.IntVar(&c.rounds, "rounds", 5, "upgrades for each pause; the median counts")
	flag.IntVar(&c.rate, "rate", 200, "messages per second of each of the eight publishers")
	flag.BoolVar(&c.short, "short", false, "skip long waits, and checks that need a quiet machine")
	flag.Parse()
	selected := strings.Split(*list, ",")
	for _, name := range selected {
		if !slices.Contains(names, name) {
			return fmt.Errorf("--rows: %q is none of %s", name, strings.Join(names, ", "))
		}
	}
	if min(c.upgrades, c.rounds, c.rate) < 1 {
		return errors.New("every number must be positive")
	}
	if *verbose {
		c.logf = func(format string, args ...any) {
			fmt.Printf("  %s %s\n", time.Now().Format("15:04:05.000"), fmt.Sprintf(format, args...))
		}
	}
	if c.dir, err = os.MkdirTemp("", "upgrades-"); err != nil {
		return err
	}
	broker.UseBuildDir(c.dir)
	if err := c.build(*source); err != nil {
		return errors.Join(err, os.RemoveAll(c.dir))
	}
	if err := os.Chdir(filepath.Join(*source, "compat")); err != nil { // nats-server is built from this module
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if !c.report(ctx, selected) {
		return fmt.Errorf("not all rows have passed; the logs are in %s", c.dir)
	}
	return os.RemoveAll(c.dir)
}

// report measures and prints the selected rows. It reports whether all have reached their floor.
func (c *checker) report(ctx context.Context, selected []string) bool {
	const format = "%-41s %9s %6s %6s  %-6s %s\n"
	fmt.Printf(format, "", "MEASURED", "GOAL", "FLOOR", "MEETS", "")
	passed := true
	for _, r := range c.rows() {
		if !slices.Contains(selected, r.name) || ctx.Err() != nil {
			continue
		}
		show := func(v float64) string { return strings.TrimSuffix(fmt.Sprintf("%.1f", v), ".0") + r.unit }
		value, note, err := r.measure(ctx)
		measured, verdict := show(value), "goal"
		switch {
		case err != nil:
			measured, verdict, note, passed = "-", "FAILED", "\n"+err.Error(), false
		case value > r.floor:
			verdict, passed = "NONE", false
		case value > r.goal:
			verdict = "floor"
		}
		fmt.Printf(format, r.title, measured, show(r.goal), show(r.floor), verdict, note)
	}
	return passed
}
