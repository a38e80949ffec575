package node

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"shoal/node/pubsub"
	"shoal/throttle"
)

// SystemService answers requests in the account of the system, and tells there what happens on a node. All
// methods but Serve are called by goroutines that serve clients, so they must not wait for anything.
type SystemService interface {
	// Serve does so until ctx ends. By then the last client has gone, but peers can still be told
	// something.
	Serve(ctx context.Context)
	// UserInfo returns what a client learns that asks who it is.
	UserInfo(Asker) []byte
	// Connected and Disconnected tell of a client of an account that has logged in, and that has gone
	// after it had. Refused tells of one that was not let in.
	Connected(account string, describe func() Connection)
	Disconnected(account string, describe func() Connection)
	Refused(describe func() Connection)
	// Traced tells in an account what has become of a message, by a subject.
	Traced(account, subject string, t *MessageTrace)
	// LeavesSoon tells that the node is a lame duck, and Leaves that it ends the connections of clients
	// and then itself.
	LeavesSoon()
	Leaves()
}

// Attach has s work on the node, which must not have been started, by the client that it returns. There can
// be one service.
func (n *Node) Attach(s SystemService) *SystemClient {
	account := n.options().SystemAccount
	local, err := n.broker.NewLocal(pubsub.LocalOptions{Account: account, NoEcho: true})
	if err != nil {
		panic(err) // the system account always exists
	}
	n.broker.SetSystem(s)
	n.system = &SystemClient{local: local, account: account, service: s, log: n.log}
	return n.system
}

// SystemClient publishes and subscribes in the account of the system from within the process. It uses no
// socket, logs in nowhere, and is not counted among the clients. Its methods are safe for concurrent use.
//
// Whoever sends it a message is never held up: what it cannot take in time is dropped.
type SystemClient struct {
	local   *pubsub.Local
	account string
	service SystemService
	log     *slog.Logger
	logRate throttle.Rate

	cancel  context.CancelFunc
	serving sync.WaitGroup

	mu sync.Mutex // held while a payload is made and published, so that sequence numbers arrive in order
}

// The rest of [io.Writer] does nothing: nobody reads, and writing does not wait.

// The methods of handler are about what is read, which nothing is here.

// start runs the service, if there is one.
func (c *SystemClient) start(ctx context.Context) {
	if c != nil {
		ctx, c.cancel = context.WithCancel(context.WithoutCancel(ctx))
		c.serving.Go(func() { c.service.Serve(ctx) })
	}
}

// stop ends the service. Nothing is published afterwards.
func (c *SystemClient) stop() {
	if c != nil {
		c.cancel()
		c.serving.Wait()
		c.local.Close()
	}
}

// Subscribe calls handle for each message on a subject, which may have wildcards. All handlers share one
// goroutine, so they must be quick. If private is set, other servers do not learn of the interest.
func (c *SystemClient) Subscribe(subject string, private bool, handle func(*SystemMessage)) {
	_, err := c.local.Subscribe(pubsub.LocalSubscription{Subject: subject, Private: private, NoImports: true, Handle: handle})
	c.logError(err)
}

// Wanted reports whether a message on subject would have a receiver.
func (c *SystemClient) Wanted(subject string) bool { return c.local.HasInterest(subject) }

// Publish sends a message to all subscribers except the client itself, and reports whether there was one. It
// calls payload only if there is interest. No other message overtakes this one from then on.
func (c *SystemClient) Publish(subject string, header []byte, payload func() []byte) bool {
	return c.PublishIn(c.account, subject, header, payload)
}

// PublishIn is Publish in any account. Outside the system account, it always calls payload.
func (c *SystemClient) PublishIn(account, subject string, header []byte, payload func() []byte) bool {
	return c.publish(account, SystemMessage{Subject: subject, Header: header}, payload)
}

// Request is Publish with a reply subject.
func (c *SystemClient) Request(subject, reply string, payload func() []byte) bool {
	return c.publish(c.account, SystemMessage{Subject: subject, Reply: reply}, payload)
}

func (c *SystemClient) publish(account string, m SystemMessage, payload func() []byte) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if account == c.account && !c.Wanted(m.Subject) {
		return false
	}
	m.Payload = payload()
	delivered, err := c.local.PublishIn(account, m)
	c.logError(err)
	return delivered > 0
}

// logError logs a limited number of errors. Clients can cause them, by asking for a response that is too long.
func (c *SystemClient) logError(err error) {
	const maxPerSecond = 50
	if err == nil || errors.Is(err, pubsub.ErrClosed) {
		return
	}
	if ok, _ := c.logRate.Allow(time.Now(), maxPerSecond); ok {
		c.log.Warn("The system account cannot publish or subscribe", "error", err)
	}
}
