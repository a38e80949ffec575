package chaos

import (
	"encoding/binary"
	"errors"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"shoal/compat/internal/lab"
)

const (
	queueRate = 500 // messages per second to the queue group
	plainRate = 200 // messages per second from each publisher to the plain subscribers
	// maxLatency is the delay after which a message counts as late. A typical request times out at about this
	// point.
	maxLatency = time.Second
)

// ledger records the delivery of the messages from one publisher to one subscriber or queue group.
type ledger struct {
	mutex sync.Mutex
	list  []entry
}

// entry is one message.
type entry struct {
	sent, received time.Time // received is zero until the message arrives
	count          int
}

// next notes that a message is sent now, and returns its number.
func (l *ledger) next(now time.Time) uint32 {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	l.list = append(l.list, entry{sent: now})
	return uint32(len(l.list) - 1)
}

func (l *ledger) received(number uint32, now time.Time) {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	e := &l.list[number]
	if e.count == 0 {
		e.received = now
	}
	e.count++
}

// between returns the messages that were sent at from or later, and before to.
func (l *ledger) between(from, to time.Time) []entry {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	var entries []entry
	for _, e := range l.list {
		if !e.sent.Before(from) && e.sent.Before(to) {
			entries = append(entries, e)
		}
	}
	return entries
}

// missed reports whether the message was lost or late.
func (e entry) missed() bool { return e.count == 0 || e.received.Sub(e.sent) > maxLatency }

// Tally counts messages by their outcome.
type Tally struct{ Sent, Lost, Late, Duplicated int }

func (t *Tally) add(entries []entry) {
	for _, e := range entries {
		t.Sent++
		switch {
		case e.count == 0:
			t.Lost++
		case e.missed():
			t.Late++
		}
		t.Duplicated += max(0, e.count-1)
	}
}

// load is the constant client traffic of a scenario. Clients on the first and third nodes publish to a
// subscriber on every node. A client on the first node also publishes to a queue group with members on the
// second and last nodes.
type load struct {
	queue ledger
	plain map[[2]int]*ledger // keyed by the node indexes of publisher and subscriber

	clients []*nats.Conn
	stop    chan struct{}
	wg      sync.WaitGroup
}

// publishers are the indexes of the nodes that publish to the plain subscribers.
var publishers = []int{0, 2}

func startLoad(nodes []*lab.Node) (*load, error) {
	l := &load{plain: map[[2]int]*ledger{}, stop: make(chan struct{})}
	var err error
	connect := func(node int) *nats.Conn {
		nc, e := nodes[node].Connect()
		err = errors.Join(err, e)
		l.clients = append(l.clients, nc)
		return nc
	}
	for node := range nodes {
		nc := connect(node)
		if err != nil {
			return nil, errors.Join(err, l.close())
		}
		for _, publisher := range publishers {
			l.plain[[2]int{publisher, node}] = &ledger{}
		}
		sub, e := nc.Subscribe("news", func(m *nats.Msg) {
			now := time.Now()
			publisher := int(binary.BigEndian.Uint32(m.Data[4:]))
			l.plain[[2]int{publisher, node}].received(binary.BigEndian.Uint32(m.Data), now)
		})
		err = errors.Join(err, e, sub.SetPendingLimits(-1, -1), nc.Flush())
	}
	for _, node := range []int{1, len(nodes) - 1} {
		if nc := connect(node); err == nil {
			_, err = nc.QueueSubscribe("work", "workers", func(m *nats.Msg) {
				l.queue.received(binary.BigEndian.Uint32(m.Data), time.Now())
			})
			err = errors.Join(err, nc.Flush())
		}
	}
	producer := connect(0)
	var sources []*nats.Conn
	for _, publisher := range publishers {
		sources = append(sources, connect(publisher))
	}
	if err != nil {
		return nil, errors.Join(err, l.close())
	}
	time.Sleep(500 * time.Millisecond) // let the interest propagate
	l.every(queueRate, func(now time.Time) {
		_ = producer.Publish("work", payload(l.queue.next(now), 0)) // a failed publish counts as a lost message
	})
	for i, publisher := range publishers {
		l.every(plainRate, func(now time.Time) {
			var number uint32
			for node := range nodes {
				number = l.plain[[2]int{publisher, node}].next(now)
			}
			_ = sources[i].Publish("news", payload(number, publisher))
		})
	}
	return l, nil
}

// payload returns a typical small message of 128 bytes.
func payload(number uint32, publisher int) []byte {
	data := make([]byte, 128)
	binary.BigEndian.PutUint32(data, number)
	binary.BigEndian.PutUint32(data[4:], uint32(publisher))
	return data
}

// every calls do rate times per second until the load stops. It catches up after a delay.
func (l *load) every(rate int, do func(now time.Time)) {
	l.wg.Go(func() {
		tick := time.NewTicker(max(time.Second/time.Duration(rate), 2*time.Millisecond))
		defer tick.Stop()
		began, done := time.Now(), 0
		for {
			select {
			case <-l.stop:
				return
			case <-tick.C:
			}
			for now := time.Now(); done < int(now.Sub(began).Seconds()*float64(rate)); done++ {
				do(now)
			}
		}
	})
}

// finish stops the load and waits for messages in flight.
func (l *load) finish() {
	close(l.stop)
	l.wg.Wait()
	time.Sleep(maxLatency + 500*time.Millisecond)
}

func (l *load) close() error {
	for _, nc := range l.clients {
		if nc != nil {
			nc.Close()
		}
	}
	return nil
}
