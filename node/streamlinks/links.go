package streamlinks

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"shoal/node/mesh"
	"shoal/streams/cluster"
	"shoal/streams/link"
)

// word tells links from other connections to the cluster port.
const word = "STREAMS"

// Links joins one mesh and one cluster. Any goroutine may use it.
type Links struct {
	mesh    *mesh.Mesh
	cluster atomic.Pointer[cluster.Cluster] // nil until Attach
	listed  atomic.Pointer[[]string]        // the servers that the cluster knows; nil until the first Update

	draining sync.Mutex // orders Drain and Undrain
}

// New registers the handler of links with m.
func New(m *mesh.Mesh) (*Links, error) {
	l := &Links{mesh: m}
	return l, m.Handle(word, l.accept)
}

// Attach passes links to c from now on.
func (l *Links) Attach(c *cluster.Cluster) { l.cluster.Store(c) }

// Update tells the attached cluster which servers have streams. Calls must not overlap.
func (l *Links) Update() {
	if c := l.cluster.Load(); c != nil {
		servers := withStreams(l.mesh.Peers())
		c.SetServers(servers)
		l.listed.Store(&servers)
	}
}

func withStreams(peers []mesh.Peer) (servers []string) {
	for _, p := range peers {
		if p.IsShoal && p.JetStream {
			servers = append(servers, p.ID)
		}
	}
	slices.Sort(servers)
	return servers
}

// MayFound reports whether the cluster knows all servers that this one can expect to meet. Until then, a new
// cluster of streams might be a second one.
func (l *Links) MayFound() bool {
	listed, peers := l.listed.Load(), l.mesh.Peers()
	return listed != nil && l.mesh.Synchronized() && slices.Equal(*listed, withStreams(peers)) &&
		(len(peers) > 0 || !l.mesh.ExpectsPeers())
}

// Dial opens a connection for a link.
func (l *Links) Dial(ctx context.Context, serverID string) (net.Conn, error) {
	nc, err := l.mesh.Dial(ctx, serverID, word)
	if errors.Is(err, mesh.ErrRefused) || errors.Is(err, errors.ErrUnsupported) {
		err = fmt.Errorf("%w: %w", link.ErrRefused, err)
	}
	return nc, err
}

// accept waits until the cluster closes the connection, because the mesh closes it on return.
func (l *Links) accept(nc net.Conn, serverID string) {
	if c := l.cluster.Load(); c != nil {
		closed := make(chan struct{})
		c.Accept(accepted{nc, sync.OnceFunc(func() { close(closed) })}, serverID)
		<-closed
	}
}

type accepted struct {
	net.Conn
	onClose func()
}

func (a accepted) WriteBuffers(b *net.Buffers) (int64, error) { return link.WriteBuffers(a.Conn, b) }

func (a accepted) Close() error {
	defer a.onClose()
	return a.Conn.Close()
}

// Drain hands the leaderships to other nodes and takes no new ones. It does nothing if ctx has ended.
func (l *Links) Drain(ctx context.Context) error {
	l.draining.Lock()
	defer l.draining.Unlock()
	if c := l.cluster.Load(); c != nil && ctx.Err() == nil {
		return c.Drain(ctx)
	}
	return nil
}

// Undrain lets the node lead again. The caller first ends the context of Drain, which may have yet to run.
func (l *Links) Undrain() {
	l.draining.Lock()
	defer l.draining.Unlock()
	if c := l.cluster.Load(); c != nil {
		c.Undrain()
	}
}
