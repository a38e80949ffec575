package streamchaos

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"shoal/compat/internal/lab"
	"shoal/compat/internal/ledger"
)

const (
	publishInterval = 20 * time.Millisecond
	retryTimeout    = 500 * time.Millisecond
	pullInterval    = 50 * time.Millisecond
	pullBatch       = 200
	ackWait         = 2 * time.Second

	bulkPublisher = 0 // each node has two further publishers
	bulkSize      = 256 << 10
	bulkCount     = 160 // 40 MiB, more than shoal keeps in its journal before it seals
	labelSize     = 16
)

// load holds a connection to each node, and the clients that use them.
type load struct {
	nodes    []*lab.Node
	conns    map[*lab.Node]*nats.Conn
	ledger   *ledger.Ledger
	progress progress

	publishers, consumers       sync.WaitGroup
	endPublishers, endConsumers context.CancelFunc
}

// connect opens connections that stay with their nodes. They buffer nothing while a node is down.
func connect(nodes []*lab.Node) (*load, error) {
	l := &load{nodes: nodes, conns: map[*lab.Node]*nats.Conn{}, endPublishers: func() {}, endConsumers: func() {},
		ledger: ledger.New(ledger.Options{Publishers: 1 + 2*len(nodes), MayOvertake: true})}
	for _, n := range nodes {
		nc, err := n.Connect(func(o *nats.Options) error {
			o.AllowReconnect, o.RetryOnFailedConnect, o.IgnoreAuthErrorAbort = true, true, true
			o.MaxReconnect, o.ReconnectBufSize, o.ReconnectWait, o.ReconnectJitter = -1, -1, pullInterval, 0
			return nil
		})
		if err != nil {
			l.close()
			return nil, err
		}
		l.conns[n] = nc
	}
	return l, nil
}

func (l *load) start(ctx context.Context) error {
	ctx, l.endConsumers = context.WithCancel(ctx)
	publishing, cancel := context.WithCancel(ctx)
	l.endPublishers = cancel
	l.consumers.Go(func() {
		for i := 0; sleep(ctx, pullInterval); i++ {
			l.pull(l.conns[l.nodes[i%len(l.nodes)]])
		}
	})
	for i, n := range l.nodes {
		if err := l.startPlain(publishing, n, 1+2*i); err != nil {
			return err
		}
		l.publishers.Go(func() {
			for sleep(publishing, publishInterval) {
				l.publishWithID(publishing, n, 2+2*i)
			}
		})
	}
	return nil
}

func (l *load) stopPublishers() {
	l.endPublishers()
	l.publishers.Wait()
}

func (l *load) stop() {
	l.stopPublishers()
	l.endConsumers()
	l.consumers.Wait()
}

func (l *load) close() {
	l.stop()
	for _, nc := range l.conns {
		nc.Close()
	}
}

// label returns the text that a message repeats.
func label(id int) []byte { return fmt.Appendf(nil, "%*d", labelSize, id) }

// payload returns the content of a message. Large ones cannot be compressed.
func (l *load) payload(id int) []byte {
	if id%l.ledger.Publishers != bulkPublisher {
		return bytes.Repeat(label(id), 8)
	}
	data := make([]byte, bulkSize)
	copy(data, label(id))
	_, _ = rand.NewChaCha8([32]byte(data)).Read(data[labelSize:])
	return data
}

// identify returns the ID in a payload, or -1 if the payload is altered.
func (l *load) identify(payload []byte) int {
	id, err := strconv.Atoi(string(bytes.TrimSpace(payload[:min(labelSize, len(payload))])))
	if err != nil || !bytes.Equal(payload, l.payload(id)) {
		return -1
	}
	return id
}

func (l *load) acknowledged(n *lab.Node, id, seq int) {
	l.ledger.Acknowledge(id, seq)
	l.progress.record(n, id)
}

// startPlain starts a publisher that sends each message once, without a message ID, and does not wait for responses.
// An acknowledgement counts however late it is.
func (l *load) startPlain(ctx context.Context, n *lab.Node, publisher int) error {
	inbox := nats.NewInbox() + "."
	_, err := l.conns[n].Subscribe(inbox+"*", func(m *nats.Msg) {
		id, err := strconv.Atoi(m.Subject[len(inbox):])
		if res, err := decode(m, err); err == nil {
			l.acknowledged(n, id, res.Seq)
		}
	})
	l.publishers.Go(func() {
		for sleep(ctx, publishInterval) {
			id := l.ledger.NextID(publisher)
			_ = l.conns[n].PublishRequest(stream, inbox+strconv.Itoa(id), l.payload(id)) // it just gets no acknowledgement
		}
	})
	return err
}

// publishWithID repeats one message with a message ID until it is acknowledged or ctx ends.
func (l *load) publishWithID(ctx context.Context, n *lab.Node, publisher int) {
	id := l.ledger.NextID(publisher)
	m := &nats.Msg{Subject: stream, Header: nats.Header{nats.MsgIdHdr: {strconv.Itoa(id)}}, Data: l.payload(id)}
	for again := true; again; again = sleep(ctx, pollInterval) {
		if res, err := decode(l.conns[n].RequestMsg(m, retryTimeout)); err == nil {
			l.acknowledged(n, id, res.Seq)
			return
		}
	}
}

// publishBulk publishes large messages.
func (l *load) publishBulk(ctx context.Context, n *lab.Node, count int) error {
	for ; count > 0 && ctx.Err() == nil; count-- {
		l.publishWithID(ctx, n, bulkPublisher)
	}
	return ctx.Err()
}

// pull fetches one batch and acknowledges its messages with AckSync. Each pull has a new inbox, so it cannot receive a
// message that was on its way before an earlier confirmation.
func (l *load) pull(nc *nats.Conn) {
	sub, err := nc.SubscribeSync(nats.NewInbox())
	if err != nil {
		return
	}
	defer sub.Unsubscribe()
	var acks sync.WaitGroup
	defer acks.Wait()
	l.ledger.Crashed()
	err = nc.PublishRequest("$JS.API.CONSUMER.MSG.NEXT."+stream+"."+consumer, sub.Subject,
		fmt.Appendf(nil, `{"batch":%d,"max_bytes":%d,"no_wait":true}`, pullBatch, 16*bulkSize))
	if err != nil {
		return
	}
	for range pullBatch {
		m, err := sub.NextMsg(retryTimeout)
		if err != nil || m.Reply == "" {
			return
		}
		id := l.identify(m.Data)
		l.ledger.Deliver(id, false)
		acks.Go(func() {
			if m.AckSync(nats.AckWait(retryTimeout)) == nil {
				l.ledger.Confirm(id)
			}
		})
	}
}
