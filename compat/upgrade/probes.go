package main

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"shoal/compat/internal/mesh"
)

// probe begins an operation, calls upgrade, and completes the operation. upgrade returns when the upgrade is over.
type probe func(upgrade func()) error

// across runs all probes around one call of upgrade.
func (s *server) across(upgrade func() error) error {
	var found faults
	var begun, ended sync.WaitGroup
	upgraded := make(chan struct{})
	for name, p := range s.probes() {
		begun.Add(1)
		ended.Go(func() {
			ready := sync.OnceFunc(begun.Done)
			defer ready()
			found.add(name, p(func() { ready(); <-upgraded }))
		})
	}
	begun.Wait()
	err := upgrade()
	close(upgraded)
	ended.Wait()
	return errors.Join(err, found.err())
}

func (s *server) probes() map[string]probe {
	message := func(subject string) string { return "MSG " + subject + " 1 0\r\n\r\n" }
	publish := func(subject string) string { return "PUB " + subject + " 0\r\n\r\n" }
	all := map[string]probe{
		"operations that are cut at each byte": s.cutOperations,
		"limited subscription": s.dialogue("app",
			"SUB limit 1\r\nUNSUB 1 5\r\n"+strings.Repeat(publish("limit"), 3), strings.Repeat(message("limit"), 3),
			strings.Repeat(publish("limit"), 5), strings.Repeat(message("limit"), 2)),
		"permissions": s.dialogue("limited", "SUB rights.* 1\r\n", "",
			publish("rights.hidden")+publish("rights.open")+publish("other"),
			message("rights.open")+"-ERR 'Permissions Violation for Publish to \"other\"'\r\n"),
	}
	for _, a := range s.transports() {
		all["slow consumer, "+a.name] = s.slowConsumer(a)
		all["request under way, "+a.name] = s.openRequest(a)
		if a.name != "plain" {
			all["first half of the handshake, "+a.name] = openHandshake(a, 1)
			all["second half of the handshake, "+a.name] = openHandshake(a, 2)
		}
	}
	for _, a := range s.remotes() {
		all["request under way, "+a.name] = s.openRequest(a)
		all["interest sent to the "+a.name] = changeInterest(s.plain(), a)
		all["interest sent by the "+a.name] = changeInterest(a, s.plain())
	}
	return all
}

// dialogue has one exchange before the upgrade and one after it.
func (s *server) dialogue(user, before, wantBefore, after, wantAfter string) probe {
	return func(upgrade func()) error {
		c, err := s.dial(false)
		if err != nil {
			return err
		}
		defer c.Close()
		if err := c.exchange(connectLine(user)+before, wantBefore); err != nil {
			return err
		}
		upgrade()
		return c.exchange(after, wantAfter)
	}
}

// cutOperations has a connection for each byte of a session, which stops at that byte during the upgrade.
func (s *server) cutOperations(upgrade func()) error {
	const rest = "re 18 23\r\nNATS/1.0\r\nA: b\r\n\r\nhello\r\n"
	session := func(i int) string {
		return connectLine("app") + fmt.Sprintf("SUB cut.%03d 1\r\nHPUB cut.%03[1]d ", i) + rest
	}
	var clients idlers
	for i := range len(session(0)) {
		c, err := s.dial(false)
		if err != nil {
			return err
		}
		defer c.Close()
		if _, err := io.WriteString(c, session(i)[:i]); err != nil {
			return err
		}
		clients = append(clients, c)
	}
	upgrade()
	return clients.each(func(i int) error {
		if err := clients[i].exchange(session(i)[i:], fmt.Sprintf("HMSG cut.%03d 1 ", i)+rest); err != nil {
			return fmt.Errorf("cut after %q: %w", session(i)[:i], err)
		}
		return nil
	})
}

// openHandshake stops a client within one of its first writes.
func openHandshake(a access, write int32) probe {
	return func(upgrade func()) error {
		var writes atomic.Int32
		nc, err := a.connect("app", nats.SetCustomDialer(shaper{midWrite: func() {
			if writes.Add(1) == write {
				upgrade()
			}
		}}))
		if err != nil {
			return err
		}
		defer nc.Close()
		return request(nc, "service.echo", patience)
	}
}

// slowConsumer lets megabytes wait in the server for a client that does not read.
func (s *server) slowConsumer(a access) probe {
	const size, before, total = 50_000, 160, 170 // the kernel takes about 4 MB
	return func(upgrade func()) error {
		var stalled atomic.Bool
		resumed := make(chan struct{})
		resume := sync.OnceFunc(func() { close(resumed) })
		defer resume()
		consumer, err1 := a.connect("app", nats.SetCustomDialer(shaper{beforeRead: func() {
			if stalled.Load() {
				<-resumed
			}
		}}))
		if err1 != nil {
			return err1
		}
		defer consumer.Close()
		publisher, err2 := s.plain().connect("app")
		if err2 != nil {
			return err2
		}
		defer publisher.Close()
		got, subject := &tally{name: "backlog"}, nats.NewInbox()
		_, err := consumer.Subscribe(subject, got.add)
		err = errors.Join(err, consumer.FlushTimeout(patience))
		stalled.Store(true)
		for i := 0; i < total && err == nil; i++ {
			if i == before {
				err = errors.Join(publisher.FlushTimeout(patience), s.checkBacklog(consumer))
				upgrade()
			}
			err = errors.Join(err, publisher.Publish(subject, payload(0, i, size)))
		}
		if err != nil {
			return err
		}
		resume()
		return mesh.Poll(patience, func() error { return got.check(total) })
	}
}

// openRequest answers a request after the upgrade. The responder is in another account, and may only respond.
func (s *server) openRequest(a access) probe {
	return func(upgrade func()) error {
		requester, err1 := a.connect("app")
		if err1 != nil {
			return err1
		}
		defer requester.Close()
		responder, err2 := s.plain().connect("service")
		if err2 != nil {
			return err2
		}
		defer responder.Close()
		subject := "service." + nats.NewInbox()
		held := make(chan *nats.Msg, 1)
		_, err1 = responder.Subscribe(subject, func(m *nats.Msg) {
			if len(m.Data) > 0 {
				echo(m)
			} else {
				held <- m
			}
		})
		inbox, err2 := requester.SubscribeSync(nats.NewInbox())
		if err := errors.Join(err1, err2, responder.FlushTimeout(patience), awaitEcho(requester, subject)); err != nil {
			return err
		}
		err := requester.PublishRequest(subject, inbox.Subject, nil)
		select {
		case m := <-held:
			upgrade()
			echo(m)
			_, err = inbox.NextMsg(patience)
			return errors.Join(err, responder.LastError())
		case <-time.After(patience):
			return errors.Join(err, errors.New("the request does not arrive"))
		}
	}
}

// changeInterest replaces a subscription after the upgrade. Another server must learn of both changes.
func changeInterest(at, from access) probe {
	return func(upgrade func()) error {
		responder, err1 := at.connect("app")
		if err1 != nil {
			return err1
		}
		defer responder.Close()
		requester, err2 := from.connect("app")
		if err2 != nil {
			return err2
		}
		defer requester.Close()
		first, second := nats.NewInbox(), nats.NewInbox()
		sub, err := responder.Subscribe(first, echo)
		if err := errors.Join(err, awaitEcho(requester, first)); err != nil {
			return err
		}
		upgrade()
		err1 = errors.Join(request(requester, first, patience), sub.Unsubscribe())
		_, err2 = responder.Subscribe(second, echo)
		if err := errors.Join(err1, err2, awaitEcho(requester, second)); err != nil {
			return err
		}
		return mesh.Poll(patience, func() error {
			if err := request(requester, first, time.Second); !errors.Is(err, nats.ErrNoResponders) {
				return fmt.Errorf("the interest outlives its subscription: %v", err)
			}
			return nil
		})
	}
}
