package main

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
)

// clientTimeout is longer than an upgrade whose new program hangs.
const clientTimeout = 90 * time.Second

// access is a way for a nats.go client to reach the cluster.
type access struct {
	name, url string
	options   []nats.Option
}

func (s *server) plain() access { return access{"plain", "nats://" + s.addr, nil} }

// transports returns the ways to the server itself.
func (s *server) transports() []access {
	return []access{s.plain(), {"TLS", "tls://" + s.addr, []nats.Option{nats.Secure(s.tls)}}, {"WebSocket", "ws://" + s.webSocket, nil}}
}

// remotes returns the ways to the peers.
func (s *server) remotes() (list []access) {
	for _, peer := range s.peers {
		list = append(list, access{peer.Kind.Name + " peer", peer.URL(), nil})
	}
	return list
}

// connect connects a client that never reconnects.
func (a access) connect(user string, more ...nats.Option) (*nats.Conn, error) {
	options := []nats.Option{nats.UserInfo(user, password), nats.NoReconnect(), nats.Timeout(clientTimeout), nats.NoCallbacksAfterClientClose()}
	nc, err := nats.Connect(a.url, slices.Concat(options, a.options, more)...)
	if err != nil {
		return nil, fmt.Errorf("connect (%s): %w", a.name, err)
	}
	return nc, nil
}

// shaper is a connection below TLS and WebSocket that delays its bytes. It is its own [nats.CustomDialer].
type shaper struct {
	net.Conn
	beforeRead func()
	midWrite   func() // is called at a random place within each write
}

func (s shaper) Dial(network, addr string) (_ net.Conn, err error) {
	s.Conn, err = net.Dial(network, addr)
	return &s, err
}

func (s shaper) Read(p []byte) (int, error) {
	if s.beforeRead != nil {
		s.beforeRead()
	}
	return s.Conn.Read(p)
}

func (s shaper) Write(p []byte) (n int, err error) {
	if s.midWrite != nil && len(p) > 0 {
		if n, err = s.Conn.Write(p[:rand.N(len(p))]); err != nil {
			return n, err
		}
		s.midWrite()
	}
	rest, err := s.Conn.Write(p[n:])
	return n + rest, err
}

// rawClient speaks the protocol itself, because a library would hide some mistakes of the server.
type rawClient struct {
	net.Conn
	in *bufio.Reader
}

// dial opens a connection and reads INFO.
func (s *server) dial(secure bool) (*rawClient, error) {
	conn, err := net.Dial("tcp", s.addr)
	if err != nil {
		return nil, err
	}
	c := &rawClient{conn, bufio.NewReaderSize(conn, 512)}
	_ = c.SetDeadline(time.Now().Add(patience))
	if _, err := c.in.ReadString('\n'); err != nil {
		c.Close()
		return nil, fmt.Errorf("read INFO: %w", err)
	}
	if secure {
		c.Conn = tls.Client(conn, s.tls)
		c.in.Reset(c.Conn)
	}
	return c, nil
}

func connectLine(user string) string {
	return fmt.Sprintf("CONNECT {\"verbose\":false,\"headers\":true,\"user\":%q,\"pass\":%q}\r\n", user, password)
}

// exchange sends text and a PING. It fails unless exactly want arrives before the PONG.
func (c *rawClient) exchange(text, want string) error {
	_ = c.SetDeadline(time.Now().Add(patience))
	_, err := io.WriteString(c, text+"PING\r\n")
	var got, line string
	for err == nil {
		switch line, err = c.in.ReadString('\n'); {
		case line == "PONG\r\n" && got == want:
			return nil
		case line == "PONG\r\n":
			return fmt.Errorf("got %q, want %q", got, want)
		case line == "PING\r\n":
			_, err = io.WriteString(c, "PONG\r\n")
		case !strings.HasPrefix(line, "INFO "):
			got += line
		}
	}
	return fmt.Errorf("%w after %q", err, got)
}
