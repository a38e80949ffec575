package script

import (
	"context"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/coder/websocket"
)

// conn is a connection that records what it receives.
type conn struct {
	name   string
	target Target
	// route is true for a connection to the cluster port.
	route  bool
	socket net.Conn
	// writeMutex keeps automatic PONGs from interleaving with the writes of a step.
	writeMutex sync.Mutex
	// changed is signalled without blocking after ops has grown.
	changed chan<- struct{}
	// keepPings records the server's periodic PINGs in ops.
	keepPings bool
	replies   *replies
	// divert, if set, sees each op first. It returns true to keep the op out of ops.
	divert func(op string) bool

	mutex sync.Mutex
	ops   []string
	// serverID comes from the first INFO of a route. nonce is the challenge that a client signs.
	serverID, nonce string
	// toHide is the number of future PONGs to leave unrecorded. hidden counts those already left out.
	toHide, hidden int

	// seen is the number of ops that steps have consumed.
	seen int
	// lastSent is the number of the last step that sent something.
	lastSent int
	// closed is true if the client closed the connection.
	closed bool
}

func dial(name string, target Target, route, keepPings bool, r *replies, changed chan<- struct{}) (*conn, error) {
	addr := target.Client
	if route {
		addr = target.Cluster
	}
	connect := dialTCP
	if target.WebSocket && !route {
		connect = dialWebSocket
	}
	socket, err := connect(addr)
	if err != nil {
		return nil, err
	}
	c := &conn{name: name, target: target, route: route, socket: socket, keepPings: keepPings, replies: r, changed: changed}
	return c, nil
}

// dialTimeout limits the time to connect.
const dialTimeout = 10 * time.Second

func dialTCP(addr string) (net.Conn, error) { return net.DialTimeout("tcp", addr, dialTimeout) }

// dialWebSocket opens a WebSocket connection and returns it as a byte stream.
func dialWebSocket(addr string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), dialTimeout)
	defer cancel()
	ws, _, err := websocket.Dial(ctx, "ws://"+addr, nil)
	if err != nil {
		return nil, err
	}
	ws.SetReadLimit(-1)
	return websocket.NetConn(context.Background(), ws, websocket.MessageBinary), nil
}

// record reads until the end of the connection.
func (c *conn) record() {
	var pending []byte
	buffer := make([]byte, 8<<10)
	for {
		n, err := c.socket.Read(buffer)
		pending = append(pending, buffer[:n]...)
		for {
			op, rest, ok := nextOp(pending)
			if !ok {
				break
			}
			pending = rest
			c.add(op)
		}
		if err != nil {
			if len(pending) > 0 {
				c.add("incomplete " + string(pending))
			}
			c.add(eofOp)
			return
		}
	}
}

func (c *conn) add(op string) {
	if op == "PING" && !c.keepPings {
		if c.route {
			c.send([]byte("PONG\r\n"), Whole)
		}
		return
	}
	if op == "PONG" && c.takeHidden() {
		c.signal()
		return
	}
	switch {
	case c.route:
		if op = c.normaliseRoute(op); op == "" {
			return
		}
	case strings.HasPrefix(op, "INFO "):
		c.noteNonce(op)
		if len(c.all()) == 0 {
			op = strings.TrimSuffix(op, "\n") // shoal ends the INFO for a refused client with a bare line feed
		}
		op = normaliseInfo(op, c.target)
	}
	op = hideRTT(c.replies.hide(op))
	if c.divert == nil || !c.divert(op) {
		c.mutex.Lock()
		c.ops = append(c.ops, op)
		c.mutex.Unlock()
	}
	c.signal()
}

// signal wakes the player.
func (c *conn) signal() {
	select {
	case c.changed <- struct{}{}:
	default:
	}
}

// all returns everything received so far.
func (c *conn) all() []string {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	return c.ops[:len(c.ops):len(c.ops)]
}

// unread returns the ops that no step has consumed yet.
func (c *conn) unread() []string { return c.all()[c.seen:] }

// alive reports whether neither side is known to have closed the connection.
func (c *conn) alive() bool {
	all := c.all()
	return !c.closed && (len(all) == 0 || all[len(all)-1] != eofOp)
}

// send writes data in the pieces that cut selects. It ignores write errors, because the reader records when
// the server closes the connection.
func (c *conn) send(data []byte, cut Cut) {
	c.writeMutex.Lock()
	defer c.writeMutex.Unlock()
	for i, part := range cut.cut(data) {
		if i > 0 && cut.pause > 0 {
			time.Sleep(cut.pause)
		}
		if _, err := c.socket.Write(part); err != nil {
			return
		}
	}
}

// sendEOF closes the sending half.
func (c *conn) sendEOF() {
	if tcp, ok := c.socket.(*net.TCPConn); ok {
		_ = tcp.CloseWrite()
	}
}

func (c *conn) close() {
	c.closed = true
	_ = c.socket.Close()
}
