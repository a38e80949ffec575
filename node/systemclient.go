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

// SystemService answers requests in the system account and publishes a node's events there. No method except
// Serve may block, because the readers of connections call them.
type SystemService interface {
	// Serve runs the service until ctx ends. At that time all clients have left, but routes are still open.
	Serve(ctx context.Context)
	// UserInfo returns the response for a client that asks about its own user.
	UserInfo(Asker) []byte
	// Connected reports a client that has logged in, and Disconnected its end. Refused reports a failed
	// login.
	Connected(account string, describe func() Connection)
	Disconnected(account string, describe func() Connection)
	Refused(describe func() Connection)
	// Traced publishes the trace of a message on a subject of an account.
	Traced(account, subject string, t *MessageTrace)
	// EnteringLameDuck is called when lame duck mode begins. ShuttingDown is called before the node closes
	// its connections.
	EnteringLameDuck()
	ShuttingDown()
}

// Attach sets the node's system service and returns the client for it. Call it at most once, before Start.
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

// SystemClient publishes and subscribes in the system account from within the process. It has no socket and
// no login, and does not count as a connection. Its methods are safe for concurrent use.
//
// It never slows down a publisher: if it falls behind, messages for it are dropped.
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

// HasInterest reports whether a message on subject would have a receiver.
func (c *SystemClient) HasInterest(subject string) bool { return c.local.HasInterest(subject) }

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
	if account == c.account && !c.HasInterest(m.Subject) {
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
