package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"
)

// crowd is a number of silent clients, and of the subscriptions of each.
type crowd struct{ plain, tls, subscriptions int }

// idlers are silent clients.
type idlers []*rawClient

// each calls do for every index, in a few goroutines.
func (list idlers) each(do func(i int) error) error {
	var errs [4]error
	var wg sync.WaitGroup
	for w := range errs {
		wg.Go(func() {
			for i := w; i < len(list) && errs[w] == nil; i += len(errs) {
				errs[w] = do(i)
			}
		})
	}
	wg.Wait()
	return errors.Join(errs[:]...)
}

// connect fills the list with new clients.
func (list idlers) connect(s *server, secure bool, subscriptions int) error {
	list.close()
	return list.each(func(i int) (err error) {
		if list[i], err = s.dial(secure); err != nil {
			return err
		}
		text := connectLine("app")
		for sid := range subscriptions {
			text += fmt.Sprintf("SUB %s.%d %[2]d\r\n", list[i].prefix(), sid)
		}
		return list[i].exchange(text, "")
	})
}

// prefix begins the subjects that only this client subscribes to.
func (c *rawClient) prefix() string { return fmt.Sprint("idle.", c.LocalAddr().(*net.TCPAddr).Port) }

// check returns an error unless every client gets a message on one of its subscriptions.
func (list idlers) check(subscriptions int) error {
	return list.each(func(i int) error {
		prefix, sid := list[i].prefix(), i%subscriptions
		return list[i].exchange(fmt.Sprintf("PUB %s.%d 0\r\n\r\n", prefix, sid), fmt.Sprintf("MSG %s.%d %[2]d 0\r\n\r\n", prefix, sid))
	})
}

func (list idlers) close() {
	for _, c := range list {
		if c != nil {
			c.Close()
		}
	}
}

// startFlow sends 1,000 messages per second from one client to another. Their longest delay is the pause.
func (t *traffic) startFlow(s *server) (*tally, error) {
	subscriber, err1 := t.connect(s.plain(), "app")
	publisher, err2 := t.connect(s.plain(), "app")
	if err := errors.Join(err1, err2); err != nil {
		return nil, err
	}
	flow := t.newTally("the flow")
	t.subscribe(subscriber, "flow.*", "", flow.add)
	t.publish(publisher, 0, 1000, 200)
	return flow, nil
}

// reportedPause matches the pause in the output of `shoal upgrade`.
var reportedPause = regexp.MustCompile(`[\d.]+ ?[mµ]s\b`)

// pause measures the longest delay of a message during a whole upgrade, which includes the wait for a CPU.
func (c *checker) pause(size crowd) measurement {
	return func(ctx context.Context) (float64, string, error) {
		s, err := c.startServer(nil)
		if err != nil {
			return 0, "", err
		}
		defer s.stop()
		t, plain, secure := newTraffic(ctx), make(idlers, size.plain), make(idlers, size.tls)
		defer t.close()
		defer plain.close()
		defer secure.close()
		flow, err := t.startFlow(s)
		if err := errors.Join(err, plain.connect(s, false, size.subscriptions)); err != nil {
			return 0, "", s.explain(err)
		}
		var seen, reported []float64
		for range c.rounds {
			// TLS clients are new in each round, because their first upgrade costs the most.
			if err := errors.Join(secure.connect(s, true, size.subscriptions), t.awaitProgress(500)); err != nil {
				return 0, "", s.explain(err)
			}
			runtime.GC() // of this process, so that it does not count
			flow.takeDelay()
			text, err := s.upgrade(ctx)
			err = errors.Join(err, t.awaitProgress(200))
			own, _ := time.ParseDuration(strings.ReplaceAll(reportedPause.FindString(text), " ", ""))
			seen, reported = append(seen, flow.takeDelay().Seconds()*1000), append(reported, own.Seconds()*1000)
			if err := errors.Join(err, plain.check(size.subscriptions), secure.check(size.subscriptions)); err != nil {
				return 0, "", s.explain(err)
			}
		}
		note := fmt.Sprintf("%.1f to %.1f ms; the server reports %.1f ms", slices.Min(seen), slices.Max(seen), median(reported))
		return median(seen), note + s.repeatNote(), s.explain(t.finish())
	}
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }

// relayMemory divides all private memory of a process that relays by its clients, after each has had a message.
func (c *checker) relayMemory(ctx context.Context) (float64, string, error) {
	const count, settleTime = 2000, 5 * time.Second
	s, err := c.startServer(nil)
	if err != nil {
		return 0, "", err
	}
	defer s.stop()
	clients := make(idlers, count)
	defer clients.close()
	if err := clients.connect(s, true, 10); err != nil {
		return 0, "", s.explain(err)
	}
	_, err = s.upgrade(ctx)
	if err := errors.Join(err, clients.check(10)); err != nil {
		return 0, "", s.explain(err)
	}
	time.Sleep(settleTime)
	used := float64(privateMemory(s.pids[0]))
	return used / count / 1e3, fmt.Sprintf("%.0f MB for 2,000 clients", used/1e6), nil
}
