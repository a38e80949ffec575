package cluster

import (
	"context"
	"encoding/json"
	"time"

	"shoal/streams/api"
	"shoal/streams/catalog"
	"shoal/streams/link"
)

const (
	methodEngine   = "cluster.engine"
	methodStatus   = "cluster.status"
	methodJoin     = "cluster.join"
	methodChange   = "cluster.change"
	methodSettle   = "cluster.settle"
	methodStepDown = "cluster.stepdown"
	methodUsage    = "cluster.usage"
	methodYield    = "cluster.yield"
	methodPause    = "cluster.pause"
)

// outcome is the response to a call between nodes.
type outcome[T any] struct {
	Value T          `json:"value"`
	Err   *api.Error `json:"error,omitempty"`
}

type nothing struct{}

func unavailable() *api.Error { return api.CodeUnavailable.Err() }

func isUnavailable(err *api.Error) bool { return err != nil && err.Code == api.CodeUnavailable }

// asError avoids an error interface that holds a nil pointer.
func asError(err *api.Error) error {
	if err == nil {
		return nil
	}
	return err
}

// handle registers a method that needs the store.
func (c *Cluster) handle(method string, f link.Handler) {
	c.hub.Handle(method, func(ctx context.Context, from NodeID, body []byte) ([]byte, error) {
		if c.Engine() == nil {
			return nil, errNotOpen
		}
		return f(ctx, from, body)
	})
}

// serve turns f into a handler for ask.
func serve[Q, R any](f func(context.Context, Q) (R, *api.Error)) link.Handler {
	return func(ctx context.Context, _ NodeID, body []byte) ([]byte, error) {
		var request Q
		out := outcome[R]{Err: api.CodeBadRequest.Err()}
		if json.Unmarshal(body, &request) == nil {
			out.Value, out.Err = f(ctx, request)
		}
		return json.Marshal(out)
	}
}

// ask calls a method once. Any failure of the link becomes 10008.
func ask[R any](ctx context.Context, c *Cluster, node NodeID, method string, request any) (R, *api.Error) {
	var out outcome[R]
	body, err := json.Marshal(request)
	if err != nil {
		return out.Value, api.CodeBadRequest.Err()
	}
	if body, err = c.hub.Call(ctx, node, method, body); err != nil || json.Unmarshal(body, &out) != nil {
		return out.Value, unavailable()
	}
	return out.Value, out.Err
}

// askLeader calls the leader of a home once. It gives up when that node no longer leads, since it may be frozen.
func askLeader[R any](ctx context.Context, c *Cluster, home catalog.Home, method string, request any) (r R, _ *api.Error) {
	var node NodeID
	if !c.awaitFor(ctx, time.Second, func() bool { node = c.leaderOf(home); return node != 0 }) {
		return r, unavailable()
	}
	ctx, stop := c.until(ctx, func() bool { return c.leaderOf(home) != node })
	defer stop()
	return ask[R](ctx, c, node, method, request)
}

// retry repeats f while it returns 10008, until ctx ends.
func (c *Cluster) retry(ctx context.Context, f func() *api.Error) *api.Error {
	for wait := time.Millisecond; ; wait = min(2*wait, 50*time.Millisecond) {
		if err := f(); !isUnavailable(err) || !c.pause(ctx, wait) {
			return err
		}
	}
}
