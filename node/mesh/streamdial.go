package mesh

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"shoal/node/transport"
	"shoal/wire"
)

// maxHandshakeBytes limits what the dialer of a stream reads during the handshake.
const maxHandshakeBytes = 256 << 10

// ErrRefused is wrapped by the error of [Mesh.Dial] if the server answers with an error.
var ErrRefused = errors.New("it refused the stream")

// Dial opens a stream to the handler that a server has registered for word; see [Mesh.Handle]. There must be a route
// to the server. ctx bounds only the handshake, which takes at most 5 s.
//
// The stream has the TLS and the certificate rules of a route. Both sides prove that they know the cluster password,
// except that a server with only its hash gets the password itself, from the side that dialed the route. If the
// server is a nats-server or an older shoal node, the error wraps [errors.ErrUnsupported].
//
// The caller closes the stream. So does [Mesh.Close], and a reload that changes the password or unpins the peer.
func (m *Mesh) Dial(ctx context.Context, serverID, word string) (net.Conn, error) {
	s, err := m.dialStream(ctx, serverID, word)
	if err != nil {
		return nil, fmt.Errorf("mesh: dial %s at %s: %w", word, m.nameOf(serverID), err)
	}
	return s, nil
}

func (m *Mesh) dialStream(ctx context.Context, id, word string) (*stream, error) {
	if err := checkWord(word); err != nil {
		return nil, err
	}
	a, addr, err := m.streamTarget(id)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	s, err := m.openStream(ctx, addr, a.addr, func(s *stream, in *bufio.Reader, info *wire.ServerInfo) error {
		if info.ID != id {
			return fmt.Errorf("another server answers at %s", addr)
		}
		l := &login{mesh: m, attempt: a, addr: addr, tls: s.tls, word: word}
		return l.exchange(s, in, info)
	})
	if err != nil {
		return nil, err
	}
	if err := m.addStream(s, nil); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// streamTarget derives from the route to a server how and where to dial it.
func (m *Mesh) streamTarget(id string) (a *attempt, addr string, err error) {
	routes := m.routes.to(id)
	if len(routes) == 0 {
		return nil, "", errNoRoute
	}
	r := routes[0]
	switch peer := r.peer(); {
	case !isShoal(peer):
		return nil, "", fmt.Errorf("it is not a shoal node: %w", errors.ErrUnsupported)
	case peer.Shoal.Proto < streamProto:
		return nil, "", fmt.Errorf("it runs an older version of shoal, without streams: %w", errors.ErrUnsupported)
	case r.attempt != nil:
		return r.attempt, r.RemoteAddr(), nil // the name that was dialed may stand for several servers
	}
	a = &attempt{target: target{addr: r.hostport(), vouched: true}}
	for _, t := range m.targets.all() {
		if t.id == id && t.url != nil {
			a.url = t.url // it may have the password
		}
	}
	return a, a.addr, nil
}

// exchange sends the first line of a stream and checks the response.
func (l *login) exchange(out io.Writer, in *bufio.Reader, info *wire.ServerInfo) error {
	if !isShoal(info) {
		return fmt.Errorf("the server at %s is not a shoal node", l.addr)
	}
	o := l.mesh.routeConnect()
	if err := l.credentials(o, info); err != nil {
		if e, ok := err.(*transport.Ending); ok {
			return e.Err
		}
		return err
	}
	body := bytes.TrimPrefix(o.Append(nil), []byte("CONNECT "))
	if _, err := fmt.Fprintf(out, "%s %s %s", l.word, streamVersion, body); err != nil {
		return err
	}
	line, err := in.ReadString('\n')
	if err != nil {
		return fmt.Errorf("read the response: %w", err)
	}
	switch proof, ok := strings.CutPrefix(line, "+OK "); {
	case !ok:
		return fmt.Errorf("%w: %.200q", ErrRefused, strings.TrimSpace(line))
	case l.expected != nil && !equalMAC(strings.TrimSpace(proof), l.expected):
		return errors.New("it has not proved that it knows the cluster password")
	}
	return nil
}

// openStream connects to the cluster port at addr, starts TLS for the host:port certAddr, reads INFO and calls
// handshake. All of that fails when ctx ends.
func (m *Mesh) openStream(ctx context.Context, addr, certAddr string, handshake func(*stream, *bufio.Reader, *wire.ServerInfo) error) (s *stream, err error) {
	nc, err := m.network.DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { nc.Close() })
	defer func() {
		if !stop() {
			s, err = nil, fmt.Errorf("handshake with %s: %w", addr, ctx.Err())
		} else if err != nil {
			nc.Close()
		}
	}()
	s = &stream{Conn: nc, opts: &m.options().Cluster}
	if t := s.opts.TLS; t != nil {
		nc.SetDeadline(time.Now().Add(t.HandshakeTimeout()))
		if s.Conn, err = m.engine.ClientTLS(nc, t, m.dialConfig(t, certAddr)); err != nil {
			return nil, fmt.Errorf("%s: %w", addr, err)
		}
		nc.SetDeadline(time.Time{})
		s.tls = new(s.Conn.(interface{ ConnectionState() tls.ConnectionState }).ConnectionState())
	}
	in := bufio.NewReader(io.LimitReader(s.Conn, maxHandshakeBytes))
	info, err := readInfo(in, addr, s.tls != nil)
	if err != nil {
		return nil, err
	}
	if err := handshake(s, in, info); err != nil {
		return nil, err
	}
	unread, _ := in.Peek(in.Buffered()) // cannot fail
	s.setUnread(unread)
	return s, nil
}

// readInfo reads the INFO of the cluster port at addr.
func readInfo(in *bufio.Reader, addr string, encrypted bool) (*wire.ServerInfo, error) {
	line, err := in.ReadString('\n')
	if errors.Is(err, io.EOF) && !encrypted {
		err = errNoInfo
	}
	if err != nil {
		return nil, fmt.Errorf("read INFO from %s: %w", addr, err)
	}
	arg, ok := strings.CutPrefix(line, "INFO ")
	if !ok {
		return nil, fmt.Errorf("%s is not the cluster port of a server: it says %.40q", addr, line)
	}
	info, err := wire.ParseInfo([]byte(arg))
	if err != nil {
		return nil, fmt.Errorf("INFO from %s: %w", addr, err)
	}
	return info, checkClusterPort(info)
}
