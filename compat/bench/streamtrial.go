package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"

	"shoal/compat/internal/streamload"
)

// attemptTimeout limits one request to a cluster that is still forming, and may never answer it.
const attemptTimeout = 2 * time.Second

// trial is one run of a row on new servers with empty stores.
type trial struct {
	ctx    context.Context
	bench  *bench
	launch launch
	store  string // holds a directory for each node
	nodes  int

	servers  cluster
	launches []launch // of the servers
	killed   int      // the index of the server that killNode has ended
	entry    int      // the index of the server that clients connect to
	conn     *streamload.Conn
}

func (t *trial) run(row streamRow) ([]float64, error) {
	syscall.Sync() // otherwise this server pays for the writes of the previous one
	defer t.kill()
	if err := t.start(); err != nil {
		return nil, err
	}
	return row.run(t)
}

func (t *trial) dial(ctx context.Context) (*streamload.Conn, error) {
	return streamload.Dial(ctx, "127.0.0.1:"+strconv.Itoa(t.servers[t.entry].port))
}

func (t *trial) nodeNames() []string { return numbered("node", t.nodes) }

// spawn starts the servers. Each has routes to all, because nats-server takes the size of the cluster from them.
func (t *trial) spawn() error {
	ports, err := freePorts(3 * t.nodes)
	if err != nil {
		return err
	}
	l, extra := t.launch, ""
	if l.name == alwaysServer {
		extra = ", sync_interval: always"
	}
	for own := range slices.Chunk(ports, 3) {
		l.peers = append(l.peers, &server{routes: own[1]})
	}
	for i, name := range t.nodeNames() {
		l.node, l.ports = t.nodes > 1, ports[3*i:]
		l.config = fmt.Sprintf("server_name: %s\njetstream { store_dir: %q%s }\n", name, filepath.Join(t.store, name), extra)
		s, err := t.bench.spawn(l)
		if err != nil {
			return err
		}
		t.servers, t.launches = append(t.servers, s), append(t.launches, l)
	}
	return nil
}

// start starts the servers and waits until they serve streams.
func (t *trial) start() error {
	if err := t.spawn(); err != nil {
		return err
	}
	err := t.await(func(c *streamload.Conn) error {
		_, err := c.Call("INFO", "")
		if err != nil || t.nodes == 1 {
			return err
		}
		if err := t.createStreams(c, "probe"); err != nil {
			return err
		}
		_, err = c.Call("STREAM.DELETE.probe", "")
		return err
	})
	if err != nil {
		return err
	}
	if t.conn, err = t.dial(t.ctx); err != nil {
		return err
	}
	return t.servers.awaitMesh(t.ctx)
}

// await calls attempt with new connections until it succeeds.
func (t *trial) await(attempt func(*streamload.Conn) error) (err error) {
	pause := 2 * time.Millisecond // the start of a single server is timed
	if t.nodes > 1 {
		pause = meshPoll
	}
	for deadline := time.Now().Add(recoveryTimeout); time.Now().Before(deadline); {
		ctx, cancel := context.WithTimeout(t.ctx, attemptTimeout)
		err = t.onClients(ctx, 1, func(_ int, c *streamload.Conn) error { return attempt(c) })
		if cancel(); err == nil {
			return nil
		}
		if err := errors.Join(t.checkAlive(), sleep(t.ctx, pause)); err != nil {
			return err
		}
	}
	return fmt.Errorf("no streams within %v: %v", recoveryTimeout, err)
}

func (t *trial) checkAlive() error {
	for _, s := range t.servers {
		if line, dead := s.dead(); dead {
			return fmt.Errorf("a server exited: %s", line)
		}
	}
	return nil
}

// moveToLeader moves the clients to the leader that is named in the response to an info request.
func (t *trial) moveToLeader(request string) error {
	if t.nodes == 1 {
		return nil
	}
	err := t.await(func(c *streamload.Conn) error {
		response, err := c.Call(request, "")
		if err != nil {
			return err
		}
		var info struct {
			Cluster struct {
				Leader   string
				Replicas []struct{}
			}
		}
		err = json.Unmarshal(response, &info)
		leader := slices.Index(t.nodeNames(), info.Cluster.Leader)
		if err != nil || leader < 0 || len(info.Cluster.Replicas) != t.nodes-1 {
			return fmt.Errorf("%s: no leader with %d followers in %s", request, t.nodes-1, response)
		}
		t.entry = leader
		return nil
	})
	if err != nil {
		return err
	}
	t.conn.Close()
	t.conn, err = t.dial(t.ctx)
	return err
}

func (c cluster) kill() {
	for _, s := range c {
		_ = s.cmd.Process.Kill()
		<-s.exited
	}
}

func (t *trial) kill() {
	t.servers.kill()
	t.servers, t.launches = nil, nil
	if t.conn != nil {
		t.conn.Close()
	}
}
