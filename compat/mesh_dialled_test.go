package compat

import (
	"bufio"
	"encoding/json"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"shoal/compat/internal/mesh"
)

// TestMeshDialled checks the handshake that a node sends to configured and discovered peers. The handshake
// decides whether the peer announces the node to others.
func TestMeshDialled(t *testing.T) {
	t.Parallel()
	forKinds(t, []string{"s", "n"}, func(t *testing.T, kinds string) {
		m := newMesh(t, mesh.Options{Kinds: kinds, User: "router", Password: "s3cret"})
		n := m.Nodes[0]
		first := listenAsPeer(t, "first", n.Cluster)
		n.Routes = []string{"nats://me:pass1@" + first.addr()}
		must(t, n.Start())

		seedRoute := first.next(t, 0)
		want := map[string]any{"user": "me", "pass": "pass1", "cluster": n.Cluster, "headers": true, "name": n.ID(), "lang": nil, "gateway": nil}
		for key, value := range want {
			if got := seedRoute.connect[key]; got != value {
				t.Errorf("CONNECT has %s %v instead of %v", key, got, value)
			}
		}
		want = map[string]any{
			"server_id": n.ID(), "server_name": n.Name, "cluster": n.Cluster, "headers": true, "auth_required": true,
			"host": "127.0.0.1", "port": portOf(n.ClusterAddr()), "ldm": nil, "lnoc": true, "ln": true,
		}
		for key, value := range want {
			if got := seedRoute.info[key]; got != value {
				t.Errorf("INFO has %s %v instead of %v", key, got, value)
			}
		}
		if got := fmt.Sprint(seedRoute.info["connect_urls"]); got != "["+n.Addr()+"]" {
			t.Errorf("INFO has connect_urls %s", got)
		}

		// The node repeats the gossip mode of an announcement when it dials the announced server.
		for mode, wantMode := range []any{nil, 1.0, 2.0} {
			other := listenAsPeer(t, fmt.Sprintf("other%d", mode), n.Cluster)
			announcement := other.info()
			announcement["ip"] = "nats-route://" + other.addr() + "/"
			announcement["auth_required"] = true
			if mode > 0 {
				announcement["gossip_mode"] = mode
			}
			seedRoute.sendInfo(t, announcement)
			discovered := other.next(t, mode)
			if got := discovered.info["gossip_mode"]; got != wantMode {
				t.Errorf("a discovered server with gossip mode %d gets INFO with gossip_mode %v", mode, got)
			}
			// nats-server sends its own credentials to discovered peers, and shoal must too.
			if user, pass := discovered.connect["user"], discovered.connect["pass"]; user != "router" || pass != "s3cret" {
				t.Errorf("a discovered server is given the user %v and the password %v", user, pass)
			}
		}

		// After losing a configured route, the node repeats its first handshake. The peer has forgotten the
		// node and must announce it again.
		for range 3 {
			must(t, seedRoute.socket.Close())
			seedRoute = first.next(t, 0)
			if got := seedRoute.info["gossip_mode"]; got != nil {
				t.Errorf("after the loss of the route, INFO has gossip_mode %v", got)
			}
		}
	})
}

// TestMeshDialsAgain closes the route to a discovered peer. nats-server retries once. shoal retries until the
// peer announces that it is leaving.
func TestMeshDialsAgain(t *testing.T) {
	t.Parallel()
	forKinds(t, []string{"s"}, func(t *testing.T, kinds string) {
		m := newMesh(t, mesh.Options{Kinds: kinds})
		n := m.Nodes[0]
		if !isShoal(n) {
			t.Skip("nats-server gives up")
		}
		first := listenAsPeer(t, "first", n.Cluster)
		n.Routes = []string{"nats://" + first.addr()}
		must(t, n.Start())
		seedRoute := first.next(t, 0)

		other := listenAsPeer(t, "other", n.Cluster)
		announcement := other.info()
		announcement["ip"] = "nats-route://" + other.addr() + "/"
		seedRoute.sendInfo(t, announcement)
		discovered := other.next(t, 0)
		for range 2 {
			// Keep the peer down for several attempts.
			must(t, other.listener.Close())
			must(t, discovered.socket.Close())
			attempts := strings.Count(n.RunLog(), other.addr())
			awaitTrue(t, "attempts to dial the stopped peer", func() bool {
				return strings.Count(n.RunLog(), other.addr()) >= attempts+2
			})
			other.listen(t, other.addr())
			discovered = other.next(t, 0)
		}
		leaving := other.info()
		leaving["ldm"] = true
		discovered.sendInfo(t, leaving)
		discovered.sync(t)
		must(t, discovered.socket.Close())
		select {
		case <-other.accepted:
			t.Error("a server that left is dialled again")
		case <-time.After(quietPeriod):
		}
	})
}

// peerListener is a fake peer that nodes dial.
type peerListener struct {
	name, cluster string
	listener      net.Listener
	accepted      chan *dialledPeer
}

// dialledPeer is a connection on which a node has completed the handshake.
type dialledPeer struct {
	socket        net.Conn
	reader        *bufio.Reader
	connect, info map[string]any
}

func listenAsPeer(t *testing.T, name, cluster string) *peerListener {
	p := &peerListener{name: name, cluster: cluster, accepted: make(chan *dialledPeer, 100)}
	p.listen(t, "127.0.0.1:0")
	return p
}

func (p *peerListener) listen(t *testing.T, addr string) {
	t.Helper()
	listener, err := net.Listen("tcp", addr)
	must(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	p.listener = listener
	go func() {
		for {
			socket, err := listener.Accept()
			if err != nil {
				return
			}
			go p.handshake(t, socket)
		}
	}()
}

func (p *peerListener) addr() string { return p.listener.Addr().String() }

func portOf(addr string) float64 {
	tcp, _ := net.ResolveTCPAddr("tcp", addr)
	return float64(tcp.Port)
}

// info returns the INFO fields of the fake peer.
func (p *peerListener) info() map[string]any {
	return map[string]any{
		"server_id": "ID" + p.name + p.cluster, "server_name": p.name, "version": "2.15.2", "proto": 1, "go": "go1.26",
		"host": "127.0.0.1", "port": portOf(p.addr()), "headers": true, "max_payload": 1 << 20,
		"cluster": p.cluster, "lnoc": true, "lnocu": true, "ln": true,
	}
}

// handshake sends the peer's INFO and reads the node's CONNECT and INFO. It ignores a connection that closes
// early, such as nats-server's route for the system account.
func (p *peerListener) handshake(t *testing.T, socket net.Conn) {
	d := &dialledPeer{socket: socket, reader: bufio.NewReaderSize(socket, 64<<10)}
	t.Cleanup(func() { _ = socket.Close() })
	d.sendInfo(t, p.info())
	for d.info == nil {
		line, err := d.reader.ReadString('\n')
		if err != nil {
			return
		}
		verb, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		switch verb {
		case "CONNECT":
			_ = json.Unmarshal([]byte(rest), &d.connect)
		case "INFO":
			_ = json.Unmarshal([]byte(rest), &d.info)
		case "-ERR":
			return
		}
	}
	if _, err := socket.Write([]byte("PING\r\n")); err != nil || d.awaitPong() != nil {
		return
	}
	p.accepted <- d
}

// next waits for the next connection that becomes a route.
func (p *peerListener) next(t *testing.T, what int) *dialledPeer {
	t.Helper()
	select {
	case d := <-p.accepted:
		return d
	case <-time.After(meshTimeout):
		t.Fatalf("%s is not dialled (%d)", p.name, what)
		return nil
	}
}

// awaitPong reads until PONG, and answers PINGs.
func (d *dialledPeer) awaitPong() error {
	for {
		line, err := d.reader.ReadString('\n')
		if err != nil {
			return err
		}
		switch strings.TrimSpace(line) {
		case "PING":
			if _, err := d.socket.Write([]byte("PONG\r\n")); err != nil {
				return err
			}
		case "PONG":
			return nil
		}
	}
}

// sync makes sure that the node has read everything.
func (d *dialledPeer) sync(t *testing.T) {
	t.Helper()
	_, err := d.socket.Write([]byte("PING\r\n"))
	must(t, err)
	must(t, d.awaitPong())
}

func (d *dialledPeer) sendInfo(t *testing.T, info map[string]any) {
	body, err := json.Marshal(info)
	if err != nil {
		t.Error(err)
		return
	}
	_, _ = fmt.Fprintf(d.socket, "INFO %s\r\n", body)
}
