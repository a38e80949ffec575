package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"
)

const (
	meshTimeout    = 20 * time.Second
	meshStableTime = 300 * time.Millisecond // how long the routes must stay unchanged
	meshPoll       = 20 * time.Millisecond
)

// cluster holds the servers of one row: a single server or a full mesh. The load generator publishes to the
// first.
type cluster []*server

func (c cluster) name() string { return c[0].name }

func (c cluster) stop() {
	for _, s := range c {
		s.stop()
	}
}

func (s *server) routeURL() string { return "nats://127.0.0.1:" + strconv.Itoa(s.routes) }

func (c cluster) routeURLs() string {
	var urls []string
	for _, s := range c {
		urls = append(urls, s.routeURL())
	}
	return strings.Join(urls, ",")
}

// startCluster starts n servers of one kind. A single server has no cluster port. Cluster nodes use default
// settings, and each gets routes to the nodes started before it. That gives a full mesh without simultaneous
// dials, and leaves no retries pending during the measurement.
func (b *bench) startCluster(ctx context.Context, l launch, n int) (cluster, error) {
	var c cluster
	for range n {
		l.node, l.peers = n > 1, c
		s, err := b.start(ctx, l)
		if err != nil {
			c.stop()
			return nil, err
		}
		c = append(c, s)
	}
	if err := c.awaitMesh(ctx); err != nil {
		c.stop()
		return nil, err
	}
	return c, nil
}

// routez is the part of /routez that the benchmark uses. Both servers provide it.
type routez struct {
	Routes []struct {
		RemoteID string `json:"remote_id"`
		Account  string `json:"account"`
		Subs     int    `json:"subscriptions"`
	} `json:"routes"`
}

// monitorClient fetches the monitoring endpoints, which are local and fast.
var monitorClient = &http.Client{Timeout: 5 * time.Second}

func (s *server) routez(ctx context.Context) (routez, error) {
	var r routez
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://127.0.0.1:"+strconv.Itoa(s.monitor)+"/routez", nil)
	if err != nil {
		return r, err
	}
	res, err := monitorClient.Do(req)
	if err != nil {
		return r, err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusOK {
		return r, fmt.Errorf("/routez: %s", res.Status)
	}
	if err := json.NewDecoder(res.Body).Decode(&r); err != nil {
		return r, fmt.Errorf("/routez: %w", err)
	}
	return r, nil
}

// peers counts the distinct peers.
func (r routez) peers() int {
	ids := map[string]bool{}
	for _, route := range r.Routes {
		ids[route.RemoteID] = true
	}
	return len(ids)
}

// clientSubs counts the known subscriptions of the peers' clients. It skips the system account's route, which
// carries nats-server's internal subscriptions.
func (r routez) clientSubs() int {
	n := 0
	for _, route := range r.Routes {
		if route.Account != "$SYS" {
			n += route.Subs
		}
	}
	return n
}

// awaitMesh waits until every node has routes to all others and the number of routes is stable. nats-server
// opens several routes to each peer, one after another.
func (c cluster) awaitMesh(ctx context.Context) error {
	if len(c) == 1 {
		return nil
	}
	deadline := time.Now().Add(meshTimeout)
	state, since := "", time.Now()
	for time.Now().Before(deadline) {
		now, complete, err := c.mesh(ctx)
		if err != nil {
			return fmt.Errorf("%s: %w", c.name(), err)
		}
		if now != state || !complete {
			state, since = now, time.Now()
		}
		if time.Since(since) > meshStableTime {
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(meshPoll):
		}
	}
	return fmt.Errorf("%s: no full mesh within %v, routes to peers of each node:%s", c.name(), meshTimeout, state)
}

// mesh describes the routes of all nodes and reports whether the mesh is complete.
func (c cluster) mesh(ctx context.Context) (state string, complete bool, err error) {
	complete = true
	for _, s := range c {
		r, err := s.routez(ctx)
		if err != nil {
			return "", false, err
		}
		state += fmt.Sprintf(" %d to %d", len(r.Routes), r.peers())
		complete = complete && r.peers() == len(c)-1
	}
	return state, complete, nil
}
