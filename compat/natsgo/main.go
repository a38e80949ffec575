package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"syscall"

	"shoal/compat/internal/broker"
)

type options struct {
	kind     broker.Kind
	dir      string
	pattern  string
	parallel int
	retries  int
	verbose  bool
}

func main() {
	o := options{kind: broker.Shoal}
	flag.StringVar(&o.dir, "dir", "../.run/natsgo", "`directory` for binaries and for the output of each test")
	flag.StringVar(&o.pattern, "run", "", "run only the tests that match this `regexp`, such as nats/TestObject or jetstream/")
	flag.IntVar(&o.parallel, "parallel", 6, "`number` of tests that run at the same time")
	flag.IntVar(&o.retries, "retries", 1, "`number` of times that a failed test is repeated alone; many tests assume an idle machine")
	flag.BoolVar(&o.verbose, "verbose", false, "print a line for every test")
	useOracle := flag.Bool("nats-server", false, "test nats-server instead of shoal, without exceptions")
	flag.Parse()
	if flag.NArg() > 0 || o.parallel < 1 {
		flag.Usage()
		os.Exit(2)
	}
	if *useOracle {
		o.kind = broker.Oracle
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, o)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "natsgo:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, o options) error {
	pattern, err := regexp.Compile(o.pattern)
	if err != nil {
		return fmt.Errorf("--run: %w", err)
	}
	if o.dir, err = filepath.Abs(o.dir); err != nil {
		return err
	}
	broker.UseBuildDir(o.dir)
	fmt.Println("Building the tests of nats.go")
	tests, err := buildTests(ctx, o.dir)
	if err != nil {
		return err
	}
	tests = slices.DeleteFunc(tests, func(t *test) bool { return !pattern.MatchString(t.id()) })
	if len(tests) == 0 {
		return fmt.Errorf("no test matches %q", o.pattern)
	}

	fmt.Printf("Running %d tests against %s\n", len(tests), o.kind.Name)
	if err := runTests(ctx, o, tests, o.parallel); err != nil {
		return err
	}
	for range o.retries {
		again := slices.DeleteFunc(slices.Clone(tests), func(t *test) bool { return t.outcome != failed })
		if len(again) == 0 {
			break
		}
		fmt.Printf("Repeating %d tests, one at a time\n", len(again))
		if err := runTests(ctx, o, again, 1); err != nil {
			return err
		}
	}
	return report(os.Stdout, tests)
}

// runTests distributes the tests among workers. Each worker has its own server for the tester's requests.
func runTests(ctx context.Context, o options, tests []*test, workers int) error {
	var known exceptions
	if o.kind.Name == broker.Shoal.Name {
		known = parseExceptions(exceptionsFile)
	}
	queue := make(chan *test, len(tests))
	for _, t := range tests {
		queue <- t
	}
	close(queue)
	work := func() error {
		bus, err := broker.Start(o.kind, nil)
		if err != nil {
			return err
		}
		defer bus.Kill()
		for t := range queue {
			if err := t.run(ctx, bus, known); err != nil {
				return err
			}
			if o.verbose || t.outcome.isFailure() {
				fmt.Printf("  %-8s  %s (%.1f s)\n", t.outcome, t.id(), t.duration.Seconds())
			}
		}
		return nil
	}
	errs := make([]error, min(workers, len(tests)))
	var wg sync.WaitGroup
	for i := range errs {
		wg.Go(func() { errs[i] = work() })
	}
	wg.Wait()
	if ctx.Err() != nil {
		return errors.New("interrupted")
	}
	return cmp.Or(errs...)
}
