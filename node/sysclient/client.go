package sysclient

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"time"

	"shoal/node/pubsub"
	"shoal/throttle"
)

// Client publishes and subscribes in the system account from within the process. It has no socket and
// no login, and does not count as a connection. Its methods are safe for concurrent use.
//
// It never slows down a publisher: if it falls behind, messages for it are dropped.
type Client struct {
	local   *pubsub.Local
	account string
	serve   func(context.Context)
	log     *slog.Logger
	logRate throttle.Rate

	cancel  context.CancelFunc
	serving sync.WaitGroup

	// mu guards the rest. It is held while a payload is made and published, so that sequence numbers arrive in order.
	mu      sync.Mutex
	holding bool
	held    []Held
}

// New returns the client of a service that runs in serve. account is the broker's system account.
func New(b *pubsub.Broker, account string, serve func(context.Context), log *slog.Logger) *Client {
	local, err := b.NewLocal(pubsub.LocalOptions{Account: account, NoEcho: true})
	if err != nil {
		panic(err) // the system account always exists
	}
	return &Client{local: local, account: account, serve: serve, log: log}
}

// Start runs the service, if there is one.
func (c *Client) Start(ctx context.Context) {
	if c != nil {
		ctx, c.cancel = context.WithCancel(context.WithoutCancel(ctx))
		c.serving.Go(func() { c.serve(ctx) })
	}
}

// Stop ends the service. Nothing is published afterwards.
func (c *Client) Stop() {
	if c != nil {
		c.cancel()
		c.serving.Wait()
		c.local.Close()
	}
}

// Subscribe calls handle for each message on a subject, which may have wildcards. All handlers share one
// goroutine, so they must be quick. If private is set, other servers do not learn of the interest.
func (c *Client) Subscribe(subject string, private bool, handle func(*pubsub.Message)) {
	_, err := c.local.Subscribe(pubsub.LocalSubscription{Subject: subject, Private: private, NoImports: true, Handle: handle})
	c.logError(err)
}

// State describes the client.
func (c *Client) State() pubsub.SessionState { return c.local.State() }

// HasInterest reports whether a message on subject would have a receiver.
func (c *Client) HasInterest(subject string) bool { return c.local.HasInterest(subject) }

// Publish sends a message to all subscribers except the client itself, and reports whether there was one. It
// calls payload only if there is interest. No other message overtakes this one from then on.
func (c *Client) Publish(subject string, header []byte, payload func() []byte) bool {
	return c.PublishIn(c.account, subject, header, payload)
}

// PublishIn is Publish in any account. Outside the system account, it always calls payload.
func (c *Client) PublishIn(account, subject string, header []byte, payload func() []byte) bool {
	return c.publish(account, pubsub.Message{Subject: subject, Header: header}, payload)
}

// Request is Publish with a reply subject.
func (c *Client) Request(subject, reply string, payload func() []byte) bool {
	return c.publish(c.account, pubsub.Message{Subject: subject, Reply: reply}, payload)
}

func (c *Client) publish(account string, m pubsub.Message, payload func() []byte) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if account == c.account && !c.HasInterest(m.Subject) {
		return false
	}
	m.Payload = payload()
	if c.holding {
		c.held = append(c.held, Held{account, m.Subject, m.Reply, m.Header, m.Payload})
		return true
	}
	delivered, err := c.local.PublishIn(account, m)
	c.logError(err)
	return delivered > 0
}

// logError logs a limited number of errors. Clients can cause them, by asking for a response that is too long.
func (c *Client) logError(err error) {
	const maxPerSecond = 50
	if err == nil || errors.Is(err, pubsub.ErrClosed) {
		return
	}
	if ok, _ := c.logRate.Allow(time.Now(), maxPerSecond); ok {
		c.log.Warn("The system account cannot publish or subscribe", "error", err)
	}
}

// Held is a response or an event from the time of an upgrade. The process that serves afterwards publishes it.
type Held struct {
	Account string `state:"1"`
	Subject string `state:"2"`
	Reply   string `state:"3"`
	Header  []byte `state:"4"`
	Payload []byte `state:"5"`
}

// Hold collects messages instead of publishing them, until Release. It returns those collected since the last call.
func (c *Client) Hold() (held []Held) {
	if c != nil {
		c.mu.Lock()
		defer c.mu.Unlock()
		held, c.held, c.holding = c.held, nil, true
	}
	return held
}

// Release ends Hold. It publishes the collected messages, after those that another process has collected.
func (c *Client) Release(inherited []Held) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, m := range append(inherited, c.held...) {
		_, err := c.local.PublishIn(m.Account, pubsub.Message{Subject: m.Subject, Reply: m.Reply, Header: m.Header, Payload: m.Payload})
		c.logError(err)
	}
	c.held, c.holding = nil, false
}
