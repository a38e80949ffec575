package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

const (
	streamCount    = 3
	streamReplicas = 3
	streamTimeout  = time.Minute // for creating the streams, for all attempts of a publish, and for reading
	retryPause     = 100 * time.Millisecond
)

// streamLoad has three replicated streams, and a client on each node. Every client publishes to every stream.
type streamLoad struct {
	clients []jetstream.JetStream
	streams []jetstream.Stream

	mu        sync.Mutex // guards publishes
	publishes []streamPublish
}

// streamPublish is the outcome of one publish.
type streamPublish struct {
	id, client, stream int
	sent, done         time.Time
	errors             int
	seq                uint64 // 0 without an acknowledgement
}

// startStreams creates the streams and starts to publish. The clients have the library's default options.
func (l *load) startStreams() error {
	s := &l.streams
	ctx, cancel := context.WithTimeout(context.Background(), streamTimeout)
	defer cancel()
	for _, url := range l.servers {
		nc, err := nats.Connect(url)
		if err != nil {
			return fmt.Errorf("connect to %s: %w", url, err)
		}
		js, err := jetstream.New(nc)
		if err != nil {
			nc.Close()
			return err
		}
		s.clients = append(s.clients, js)
	}
	js := s.clients[0]
	for i := range streamCount {
		config := jetstream.StreamConfig{Name: fmt.Sprintf("ROLLING-%d-%d", os.Getpid(), i+1), Replicas: streamReplicas}
		stream, err := js.CreateStream(ctx, config)
		for ; err != nil && ctx.Err() == nil; stream, err = js.CreateStream(context.Background(), config) {
			time.Sleep(retryPause) // a new cluster may still be forming
		}
		if err != nil {
			return fmt.Errorf("create a stream: %w; --stream_rate 0 runs without streams", err)
		}
		s.streams = append(s.streams, stream)
	}
	id, n := 0, len(l.servers)
	l.every(l.streamRate, func(now time.Time) {
		p := streamPublish{id: id, client: id % n, stream: id / n % streamCount, sent: now}
		l.wg.Go(func() { s.publish(p, p.id/n/streamCount%2 == 0) })
		id++
	})
	return nil
}

// publish sends a message. One with a message ID is repeated until it is acknowledged.
func (s *streamLoad) publish(p streamPublish, withID bool) {
	text := strconv.Itoa(p.id)
	var options []jetstream.PublishOpt
	if withID {
		options = append(options, jetstream.WithMsgID(text))
	}
	for {
		ack, err := s.clients[p.client].Publish(context.Background(), s.streams[p.stream].CachedInfo().Config.Name, []byte(text), options...)
		if err == nil {
			p.seq = ack.Sequence
			break
		}
		if p.errors++; !withID || time.Since(p.sent) > streamTimeout {
			break
		}
		time.Sleep(retryPause)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	p.done = time.Now()
	s.publishes = append(s.publishes, p)
}

// read returns the sequences at which each message is stored.
func (s *streamLoad) read() (map[int][]uint64, error) {
	ctx, cancel := context.WithTimeout(context.Background(), streamTimeout)
	defer cancel()
	stored := map[int][]uint64{}
	for _, stream := range s.streams {
		if err := readStream(ctx, stream, stored); err != nil {
			return nil, fmt.Errorf("read the stream %s: %w", stream.CachedInfo().Config.Name, err)
		}
	}
	return stored, nil
}

func readStream(ctx context.Context, stream jetstream.Stream, stored map[int][]uint64) error {
	consumer, err := stream.OrderedConsumer(ctx, jetstream.OrderedConsumerConfig{})
	if err != nil {
		return err
	}
	pending := consumer.CachedInfo().NumPending
	messages, err := consumer.Messages()
	if err != nil {
		return err
	}
	defer messages.Stop()
	for range pending {
		m, err := messages.Next(jetstream.NextContext(ctx))
		if err != nil {
			return err
		}
		meta, err := m.Metadata()
		if err != nil {
			return err
		}
		id, err := strconv.Atoi(string(m.Data()))
		if err != nil {
			return err
		}
		stored[id] = append(stored[id], meta.Sequence.Stream)
	}
	return nil
}

// finishStreams writes the report for a load that ended at end. It deletes the streams unless they are evidence.
func (l *load) finishStreams(w io.Writer, end time.Time) (streamReport, error) {
	s := &l.streams
	stored, err := s.read()
	if err != nil {
		return nil, err
	}
	r := reportStreams(&l.steps, s.publishes, stored, end)
	r.write(w)
	if err := r.verdict(l.maxPause); err != nil {
		return r, err
	}
	for _, stream := range s.streams {
		if err := s.clients[0].DeleteStream(context.Background(), stream.CachedInfo().Config.Name); err != nil {
			return r, fmt.Errorf("delete a stream: %w", err)
		}
	}
	return r, nil
}
