package main

import (
	"context"
	"errors"
	"fmt"
	"io"
)

const (
	fullSeconds   = 2.0  // minimum length of a measured run
	quickSeconds  = 0.7  // the same with --quick
	minCPU        = 0.3  // CPU seconds that a server must use in a run
	maxStretch    = 4    // largest factor by which a run is extended to reach minCPU
	verifySeconds = 0.4  // length of the run that checks every message
	maxNoise      = 0.15 // a row with more noise than this is marked
	maxClientCPU  = 0.90 // a row is client-bound if a load generator thread uses more of a core
)

// bench holds the state shared by all rows.
type bench struct {
	opts    options
	dir     string // binaries and server logs, removed at the end
	log     io.Writer
	loadgen string
	shoal   string
	nats    string
	starts  int

	secure    bool   // the load generator can use TLS
	tlsConfig string // server configuration for the TLS rows
}

// Indexes of the servers in a round. The third runs only with --before.
const (
	iShoal  = 0
	iNats   = 1
	iBefore = 2
)

var names = [...]string{"shoal", "nats-server", "shoal-before"}

// binaries returns the program of each server.
func (b *bench) binaries() []string {
	if b.opts.before == "" {
		return []string{b.shoal, b.nats}
	}
	return []string{b.shoal, b.nats, b.opts.before}
}

// measure runs one row. A delivery fault makes the row invalid but is not an error. An error means that the
// benchmark cannot continue.
func (b *bench) measure(ctx context.Context, s scenario) (*rowResult, error) {
	res := &rowResult{scenario: s, versions: map[string]string{}}
	var err error
	switch s.kind {
	case memory:
		err = b.measureFresh(ctx, s, res, b.memoryOnce)
	case announce:
		err = b.measureFresh(ctx, s, res, b.announceOnce)
	default:
		err = b.measureFlow(ctx, s, res)
	}
	var bad *faultError
	if errors.As(err, &bad) {
		res.fault = bad
		return res, nil
	}
	return res, err
}

// measureFlow runs the pairs of a message row against one instance of each
// server, or one mesh of each.
func (b *bench) measureFlow(ctx context.Context, s scenario, res *rowResult) error {
	bins := b.binaries()
	servers := make([]cluster, len(bins))
	config := s.config
	if s.tls {
		config += b.tlsConfig
	}
	for i, bin := range bins {
		c, err := b.startCluster(ctx, launch{name: names[i], bin: bin, config: config}, max(s.nodes, 1))
		if err != nil {
			return err
		}
		defer c.stop()
		servers[i] = c
		res.versions[c.name()] = c[0].version
	}
	if args := s.verifyArgs(); args != nil {
		for _, srv := range servers {
			if _, err := b.load(ctx, srv, verifySeconds, args); err != nil {
				return err
			}
		}
	}
	seconds := fullSeconds
	if b.opts.quick {
		seconds = quickSeconds
	}
	// The warm-up also shows how long a run must be for both servers to use minCPU.
	stretch := 1.0
	for _, srv := range servers {
		r, err := b.load(ctx, srv, seconds, s.args)
		if err != nil {
			return err
		}
		stretch = max(stretch, minCPU*1.1/max(float64(r.CPU)/1e9, 1e-3))
	}
	seconds *= min(stretch, maxStretch)
	for k := range b.opts.pairs {
		got := make([]sample, len(bins))
		for _, i := range order(k, len(bins)) {
			r, err := b.load(ctx, servers[i], seconds, s.args)
			if err != nil {
				return err
			}
			got[i] = r
		}
		res.add(got)
	}
	return nil
}

// measureFresh starts new servers for every run. A reused server would recycle freed memory and already have
// space for the subscriptions.
func (b *bench) measureFresh(ctx context.Context, s scenario, res *rowResult, once onceFunc) error {
	bins := b.binaries()
	for k := range b.opts.pairs {
		got := make([]sample, len(bins))
		for _, i := range order(k, len(bins)) {
			r, err := once(ctx, launch{name: names[i], bin: bins[i]}, s, res)
			if err != nil {
				return err
			}
			got[i] = r
		}
		res.add(got)
	}
	return nil
}

// onceFunc starts new servers and performs one run of a row.
type onceFunc func(ctx context.Context, l launch, s scenario, res *rowResult) (sample, error)

func (b *bench) memoryOnce(ctx context.Context, l launch, s scenario, res *rowResult) (sample, error) {
	srv, err := b.start(ctx, l)
	if err != nil {
		return sample{}, err
	}
	defer srv.stop()
	res.versions[srv.name] = srv.version
	r, err := b.load(ctx, cluster{srv}, 1, s.args)
	if err == nil && r.BytesEach <= 0 {
		err = fmt.Errorf("the memory of %s did not grow", l.name)
	}
	return r, err
}

// order returns the order of the servers in a round. It alternates, so that a drift in machine speed favours
// none. The two builds of shoal run next to each other, and take turns to follow nats-server.
func order(round, servers int) []int {
	switch servers {
	case 1:
		return []int{iShoal}
	case 2:
		return [][]int{{iNats, iShoal}, {iShoal, iNats}}[round%2]
	}
	// Only rows for streams have a fourth server.
	return [][]int{{iNats, iShoal, iBefore, 3}, {iNats, iBefore, iShoal, 3}}[round%2][:servers]
}
