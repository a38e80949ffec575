package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"shoal/compat/internal/mesh"
	"shoal/node/handover"
)

// commitKind is the message after which there is no way back.
const commitKind = "go"

// failure is a way in which the new process fails.
type failure string

const (
	ends    failure = "ends"
	refuses failure = "refuses"
	killed  failure = "is killed"
	hangs   failure = "hangs"
)

const refusalText = "the stand-in says no"

func (f failure) strike(t *tap) {
	switch f {
	case ends:
		// The process cleans up and exits, which must not harm the sockets and files that it shares.
		t.new.Refuse(errors.New(refusalText))
		_ = mesh.Poll(patience, func() error { return checkEnded(t.pid) })
		t.old.Close()
	case refuses:
		t.old.Refuse(errors.New(refusalText))
	case killed:
		_ = syscall.Kill(t.pid, syscall.SIGKILL)
		t.old.Close()
	case hangs:
		_ = syscall.Kill(t.pid, syscall.SIGSTOP)
	}
}

// record upgrades the server, searches all messages for the password, and returns their kinds up to the commit.
func (s *server) record(ctx context.Context) ([]string, error) {
	var kinds []string
	var leak error
	_, err := s.upgradeBy(func() (string, error) {
		kinds = nil
		return s.upgradeTapped(ctx, func(_ *tap, m handover.Message) bool {
			if i := bytes.Index(m.Body, []byte(password)); i >= 0 {
				leak = fmt.Errorf("the message %q has the password after %q", m.Kind, m.Body[max(0, i-60):i])
			}
			if !slices.Contains(kinds, m.Kind) {
				kinds = append(kinds, m.Kind)
			}
			return true
		})
	})
	commit := slices.Index(kinds, commitKind)
	if err == nil && commit < 1 {
		err = fmt.Errorf("there is no %q among the messages %q", commitKind, kinds)
	}
	return kinds[:max(commit, 0)], errors.Join(err, leak)
}

// failAt begins an upgrade whose new process fails at a message. It returns an error unless the command reports
// that, and the old process is still in charge.
func (s *server) failAt(ctx context.Context, kind string, f failure) error {
	var text string
	var err error
	pid := 0
	for try := 0; pid == 0 && try <= maxRepeats && (try == 0 || missedDeadline.MatchString(text)); try++ {
		text, err = s.upgradeTapped(ctx, func(t *tap, m handover.Message) bool {
			if m.Kind == kind {
				pid = t.pid
				f.strike(t)
			}
			return m.Kind != kind
		})
	}
	switch exit, _ := errors.AsType[*exec.ExitError](err); {
	case pid == 0:
		return fmt.Errorf("the upgrade did not get that far: %v", err)
	case exit == nil || exit.ExitCode() != 1 || strings.Contains(text, "\n"):
		return fmt.Errorf("want one line and exit status 1, got %q and %v", text, exit)
	case f == refuses && !strings.Contains(text, refusalText) && !missedDeadline.MatchString(text):
		return fmt.Errorf("the command does not give the reason: %s", text)
	case strings.TrimSpace(s.read("pid")) != fmt.Sprint(s.pids[len(s.pids)-1]):
		return errors.New("the pid file no longer names the old process")
	}
	return checkEnded(pid)
}

// failures lets the new process fail in each way at each message. An upgrade must still work afterwards.
func (c *checker) failures(ctx context.Context) (float64, string, error) {
	var kinds []string
	note, err := c.runTrial(ctx, routes{}, func(t *trial) error {
		err := t.observe(func() (err error) {
			kinds, err = t.record(ctx)
			return err
		})
		if err != nil {
			return err
		}
		if c.short {
			return errors.Join(t.observe(func() error { return t.failOnceEach(ctx, kinds) }), t.takeTurns(ctx, 1))
		}
		for _, kind := range kinds {
			for _, f := range []failure{ends, refuses, killed, hangs} {
				err := t.observe(func() error { return t.failAt(ctx, kind, f) })
				if delay := t.traffic.tallies[0].takeDelay(); err == nil && delay > 5*time.Second {
					err = fmt.Errorf("a message was delayed by %v", delay)
				}
				if err != nil {
					return fmt.Errorf("the new process %s at %q: %w", f, kind, err)
				}
			}
		}
		return t.takeTurns(ctx, 1)
	})
	return 0, fmt.Sprintf("at each of %d messages; %s", len(kinds), note), err
}

// failOnceEach has one failure at each message. The process hangs only in the pause, where the deadline is short.
func (s *server) failOnceEach(ctx context.Context, kinds []string) error {
	for i, kind := range kinds {
		f := []failure{ends, refuses, killed}[i%3]
		if i == len(kinds)-1 {
			f = hangs
		}
		if err := s.failAt(ctx, kind, f); err != nil {
			return fmt.Errorf("the new process %s at %q: %w", f, kind, err)
		}
	}
	return nil
}

// hang measures the delay of messages when the new process hangs just before the commit.
func (c *checker) hang(ctx context.Context) (float64, string, error) {
	s, err := c.startServer(nil)
	if err != nil {
		return 0, "", err
	}
	defer s.stop()
	t, clients := newTraffic(ctx), make(idlers, 100)
	defer t.close()
	defer clients.close()
	flow, flowErr := t.startFlow(s)
	kinds, err := s.record(ctx)
	if err := errors.Join(flowErr, err, clients.connect(s, false, 1)); err != nil {
		return 0, "", s.explain(err)
	}
	var seen []float64
	for range c.rounds {
		flow.takeDelay()
		if err := errors.Join(s.failAt(ctx, kinds[len(kinds)-1], hangs), t.awaitProgress(200)); err != nil {
			return 0, "", s.explain(err)
		}
		seen = append(seen, flow.takeDelay().Seconds()*1000)
	}
	return median(seen), "the bars are those of the pause, plus the deadline of 102 ms", s.explain(errors.Join(clients.check(1), t.finish()))
}
