package simulation

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"shoal/streams"
	"shoal/streams/api"
	"shoal/streams/cluster"
	"shoal/streams/cluster/clustertest"
)

const (
	keys     = 7
	ringSize = 12
)

// client writes numbered messages to one stream, and remembers what was acknowledged. It never repeats a message and
// uses no message IDs, so nothing hides a message that is stored twice.
type client struct {
	*history
	random *rand.Rand
	config api.StreamConfig

	sent      int
	acked     map[uint64]int // the number of the message by its sequence
	refused   map[int]bool
	last      uint64 // the highest acknowledged sequence
	confirmed uint64 // the consumer's last confirmed position
}

func payloadOf(number int) string {
	return strings.Repeat(fmt.Sprintf("%07d ", number), 1+number*37%300)
}

// subjectOf gives some messages a subject that is never overwritten, so that files need compaction.
func subjectOf(number int) string {
	if number%9 == 0 {
		return fmt.Sprint("once.", number)
	}
	return fmt.Sprint("key.", number%keys)
}

func (c *client) run(ctx context.Context) {
	for ctx.Err() == nil {
		time.Sleep(time.Duration(c.random.IntN(60)) * time.Millisecond)
		nodes := c.Nodes()
		node := nodes[c.random.IntN(len(nodes))].Cluster()
		if node == nil {
			continue
		}
		switch s := node.Stream(clustertest.Account, c.config.Name); {
		case s == nil:
		case c.random.IntN(8) == 0:
			c.read(node, s)
		case !s.IsLeader():
		case c.random.IntN(6) == 0:
			c.consume(s)
		default:
			c.publish(node, s)
		}
	}
}

// await gives up early, so that the next attempt may meet another leader while this one still believes that it leads.
func await(propose func(done func(streams.Result))) streams.Result {
	results := make(chan streams.Result, 1)
	propose(func(r streams.Result) { results <- r })
	select {
	case r := <-results:
		return r
	case <-time.After(300 * time.Millisecond):
		return streams.Result{Err: api.CodeUnavailable.Err()}
	}
}

func (c *client) publish(node *cluster.Cluster, s *streams.Stream) {
	c.sent++
	r := await(func(done func(streams.Result)) {
		p := node.Engine().NewPublisher(func(list []streams.Result) { done(list[0]) })
		defer p.Flush()
		if c.sent%4 > 0 { // Several records in a round make the leader busy.
			s.Progress("nobody", new(streams.Progress), nil)
		}
		if err := p.Add(s, &streams.Pub{Subject: []byte(subjectOf(c.sent)), Reply: []byte{'.'}, Payload: []byte(payloadOf(c.sent))}); err != nil {
			done(streams.Result{Err: err})
		}
	})
	switch {
	case r.Err != nil:
		c.refused[c.sent] = r.Err.Code != api.CodeUnavailable
	case r.Seq <= c.last:
		c.t.Errorf("%s: the sequence %d is acknowledged after %d", s.Name(), r.Seq, c.last)
	default:
		c.acked[r.Seq], c.last = c.sent, r.Seq
	}
}

func (c *client) consume(s *streams.Stream) {
	at := streams.SeqPair{Consumer: c.last, Stream: c.last}
	s.PutConsumer("C", &api.ConsumerConfig{}, time.Time{}, streams.Position{}, nil)
	if await(func(done func(streams.Result)) { s.Progress("C", &streams.Progress{Delivered: at, AckFloor: at}, done) }).Err == nil {
		c.confirmed = at.Stream
	}
}

// read checks that any replica sees all acknowledged messages after a Sync.
func (c *client) read(node *cluster.Cluster, s *streams.Stream) {
	ctx, cancel := context.WithTimeout(context.Background(), 200*time.Millisecond)
	defer cancel()
	if s.Replica().Sync(ctx) != nil {
		return
	}
	if last := s.State().LastSeq; last < c.last && node.Stream(s.Account(), s.Name()) == s {
		c.t.Errorf("%s: a synced read ends at %d, but %d is acknowledged", s.Name(), last, c.last)
	}
}

// verify compares all replicas with each other and with the acknowledgements.
func (c *client) verify() error {
	name := c.config.Name
	record, holders := c.Any().Lookup(clustertest.Account, name), c.Holders(name)
	if record == nil || record.Target != nil || len(holders) != record.Config.Replicas {
		return fmt.Errorf("%s has %d replicas and the record %+v", name, len(holders), record)
	}
	var first []streams.Msg
	for i, n := range holders {
		msgs, err := c.verifyReplica(n.Stream(name))
		if err != nil {
			return fmt.Errorf("%s on %s: %w", name, n.Name, err)
		}
		if i == 0 {
			first = msgs
		}
		if !slices.EqualFunc(first, msgs, func(a, b streams.Msg) bool {
			return a.Seq == b.Seq && a.Time == b.Time && bytes.Equal(a.Payload, b.Payload)
		}) {
			return fmt.Errorf("%s differs on %s and %s", name, holders[0].Name, n.Name)
		}
	}
	return nil
}

func (c *client) verifyReplica(s *streams.Stream) ([]streams.Msg, error) {
	if s == nil {
		return nil, errors.New("no replica")
	}
	var b streams.Batch
	if err := s.Read(&b, nil, 1, 0, 0); err != nil {
		return nil, err
	}
	stored, newest, previous := map[uint64]int{}, map[string]uint64{}, 0
	for _, m := range b.Msgs {
		number, _ := strconv.Atoi(string(m.Payload[:7]))
		if number <= previous || c.refused[number] || string(m.Payload) != payloadOf(number) || m.Subject != subjectOf(number) {
			return nil, fmt.Errorf("message %d at %d is doubled, out of order, refused or changed", number, m.Seq)
		}
		stored[m.Seq], newest[m.Subject], previous = number, m.Seq, number
	}
	last := s.State().LastSeq
	for seq, number := range c.acked {
		isReplaced := c.config.MaxMsgs > 0 && seq+ringSize <= last || c.config.MaxMsgsPerSubject > 0 && seq < newest[subjectOf(number)]
		if stored[seq] != number && !isReplaced {
			return nil, fmt.Errorf("the acknowledged message %d at %d is lost", number, seq)
		}
	}
	if all := s.Consumers(); c.confirmed > 0 && (len(all) == 0 || all[0].Position.Delivered.Stream < c.confirmed) {
		return nil, fmt.Errorf("the confirmed position %d is lost", c.confirmed)
	}
	return b.Msgs, nil
}
