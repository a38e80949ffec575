package membership

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/serf/serf"
)

const (
	// defaultQueryTimeout applies if a query's context has no deadline. maxQueryTimeout limits any query.
	defaultQueryTimeout, maxQueryTimeout = 2 * time.Second, 30 * time.Second
	// queryWorkers goroutines answer queries from a queue of queryBacklog entries. Further queries are
	// dropped, so that a flood can neither block gossip nor use up the CPUs.
	queryWorkers, queryBacklog = 4, 64
	// maxAnswerSize is the size of the largest response that fits in a packet with its headers.
	maxAnswerSize = 900
)

// Answer is one member's response to a query.
type Answer struct {
	From string // the member's ID
	Body []byte
}

// Query sends a query to all live members, including this one. It collects responses until all members have
// responded or ctx ends. The default timeout is 2 s. Missing responses are not an error. A query is limited
// to one kilobyte.
func (c *Cluster) Query(ctx context.Context, name string, body []byte) ([]Answer, error) {
	if err := c.checkRunning(); err != nil {
		return nil, err
	}
	wait := defaultQueryTimeout
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(time.Until(deadline), maxQueryTimeout)
	}
	if wait <= 0 || ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	want := c.list.NumMembers()
	c.tags.mu.Lock() // serf reads this node's record, which broadcastTags writes
	resp, err := c.serf.Query(name, body, &serf.QueryParam{Timeout: wait, RelayFactor: 1})
	c.tags.mu.Unlock()
	if err != nil {
		return nil, fmt.Errorf("cannot send query %q: %w", name, err)
	}
	defer resp.Close()
	var list []Answer
	for len(list) < want {
		select {
		case r, ok := <-resp.ResponseCh():
			if !ok {
				return list, nil
			}
			list = append(list, Answer{From: r.From, Body: r.Payload})
		case <-ctx.Done():
			if errors.Is(ctx.Err(), context.DeadlineExceeded) {
				return list, nil
			}
			return list, ctx.Err()
		case <-c.ctx.Done():
			return list, errClosed
		}
	}
	return list, nil
}

// serveQueries answers queries until ctx ends.
func (c *Cluster) serveQueries(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case q := <-c.queries:
			body := c.o.Answer(q.Name, q.SourceNode(), q.Payload)
			if body == nil {
				continue
			}
			if len(body) > maxAnswerSize {
				if c.limit.Allow(time.Now(), "answer "+q.Name) {
					c.o.Logger.Warn("An answer is too long for gossip", "query", sanitize(q.Name), "bytes", len(body))
				}
				continue
			}
			if err := q.Respond(body); err != nil {
				c.o.Logger.Debug("Cannot answer a query", "query", sanitize(q.Name), "error", err)
			}
		}
	}
}
