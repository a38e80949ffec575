package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"text/tabwriter"
	"time"

	"shoal/compat/internal/broker"
	"shoal/compat/internal/lab"
	"shoal/compat/internal/ledger"
	"shoal/compat/internal/streamchaos"
)

func listStreams() {
	for _, s := range streamchaos.Scenarios() {
		fmt.Printf("%-16s %s\n", s.Name, s.Description)
	}
	fmt.Println("\nAll need root: the nodes run in network namespaces. power, full and hang also need loop devices and mkfs.ext4.")
}

// runStreams runs the scenarios for streams. Only shoal can fail them. The files of its failed runs are kept.
func runStreams(o options) error {
	selected := slices.DeleteFunc(streamchaos.Scenarios(), func(s streamchaos.Scenario) bool { return !o.only.MatchString(s.Name) })
	if len(selected) == 0 {
		return errors.New("--only matches no scenario; --streams --list names them")
	}
	if err := lab.Check(); err != nil {
		return fmt.Errorf("cannot make the networks: %w", err)
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	temp := os.TempDir()
	files, err := os.MkdirTemp(temp, "chaos-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(files)
	contestants, err := build(o, files)
	if err != nil {
		return err
	}

	out := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	defer out.Flush()
	fmt.Fprintf(out, "%s, %d processors, Linux %s; %d runs; a fault lasts %v, healing at most %v\n\n",
		time.Now().Format(time.DateOnly), runtime.NumCPU(), kernel(), o.runs, o.settings.Fault, o.settings.DetectTimeout)
	fmt.Fprintln(out, "\t\tacked\tlost\tdoubled\torder\tother\tdiffer\tagain\tno publish\treplicated\tload")
	var failed error
	for _, s := range selected {
		for _, c := range contestants {
			var outcomes []streamchaos.Outcome
			for range o.runs {
				settings := streamchaos.Settings{Fault: o.settings.Fault, Patience: o.settings.DetectTimeout, Logs: o.settings.Logs}
				if c.Kind.Name == broker.Shoal.Name {
					settings.KeepIn = temp
				}
				outcome, err := s.Run(ctx, c, settings)
				if ctx.Err() != nil {
					return errors.Join(failed, errors.New("interrupted"))
				}
				outcomes = append(outcomes, outcome)
				fmt.Fprintf(os.Stderr, "%s, %s: %s\n", s.Name, c.Name, strings.Join(streamCells(outcome), ", "))
				if err != nil {
					fmt.Fprintln(os.Stderr, " ", err)
					if settings.KeepIn != "" || errors.Is(err, streamchaos.ErrSetup) {
						failed = errors.Join(failed, fmt.Errorf("%s, %s: %w", s.Name, c.Name, err))
					}
				}
			}
			fmt.Fprintf(out, "%s\t%s\t%s\n", s.Name, c.Name, strings.Join(streamCells(outcomes...), "\t"))
		}
	}
	return failed
}

// streamCells returns the sums of the counts and the spreads of the times.
func streamCells(outcomes ...streamchaos.Outcome) (cells []string) {
	var sum ledger.Tally
	var differ int
	var pauses, healing []float64
	for _, o := range outcomes {
		sum.Add(o.Tally)
		differ += o.Differ
		pauses, healing = append(pauses, seconds(o.Pause)), append(healing, seconds(o.Replicated))
	}
	for _, n := range []int{sum[ledger.Acknowledged], sum[ledger.Lost], sum[ledger.Doubled], sum[ledger.Misplaced],
		sum[ledger.Withdrawn] + sum[ledger.Invented] + sum[ledger.Skipped], differ, sum[ledger.Forgotten]} {
		cells = append(cells, strconv.Itoa(n))
	}
	text, _ := os.ReadFile("/proc/loadavg")
	load, _, _ := strings.Cut(string(text), ".")
	return append(cells, spread(pauses, formatSeconds), spread(healing, formatSeconds), load)
}
