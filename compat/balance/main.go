package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"shoal/compat/internal/broker"
)

// trial is one run of the program.
type trial struct {
	clients, busy int
	rest          time.Duration
	unnamed, logs bool
	missed        bool // a result was worse than its goal
}

func main() {
	var t trial
	flag.IntVar(&t.clients, "clients", 3000, "number of silent clients; 0 skips the rolling restart")
	flag.IntVar(&t.busy, "busy", 40, "number of clients that send requests while they are moved; 0 skips that")
	flag.DurationVar(&t.rest, "rest", 2*time.Minute, "how long clients come and go afterwards")
	flag.BoolVar(&t.unnamed, "unnamed", false, "give the silent clients no names, so that servers cannot tell them apart")
	flag.BoolVar(&t.logs, "logs", false, "print what the servers log about balancing")
	flag.Parse()
	if err := t.run(); err != nil {
		fmt.Fprintln(os.Stderr, "balance:", err)
		os.Exit(1)
	}
}

func (t *trial) run() error {
	if flag.NArg() > 0 || t.busy < 0 || t.clients != 0 && t.clients < 300 {
		return errors.New("use only flags, at least 300 clients and no negative number; see --help")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	dir, err := os.MkdirTemp("", "balance")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	broker.UseBuildDir(dir)
	if t.busy > 0 {
		err = t.withCluster(ctx, t.moveBusyClients)
	}
	if err == nil && t.clients > 0 {
		err = t.withCluster(ctx, t.restartAndRest)
	}
	if err == nil && t.missed {
		err = errors.New("a goal was missed")
	}
	return err
}

// report prints a result that should not exceed its goal.
func (t *trial) report(what string, got, goal float64) {
	verdict := "ok"
	if got > goal {
		verdict, t.missed = "MISSED", true
	}
	fmt.Printf("  %-46s %6.3g   goal %-4g %s\n", what, got, goal, verdict)
}

// await polls ok until it reports true.
func await(ctx context.Context, timeout time.Duration, what string, ok func() bool) error {
	for end := time.Now().Add(timeout); !ok(); sleep(ctx, 250*time.Millisecond) {
		if ctx.Err() != nil {
			return errors.New("interrupted")
		}
		if time.Now().After(end) {
			return fmt.Errorf("waited %v in vain until %s", timeout, what)
		}
	}
	return nil
}

func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
