package compat

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"shoal/compat/internal/mesh"
	"shoal/scripts/testsize"
)

// TestMeshGarbage sends corrupted lines to the cluster port of a busy node, half of them after a valid
// handshake. The only allowed effect is that those connections close. The test targets only shoal, because
// nats-server 2.15.2 panics on an RS- without arguments.
func TestMeshGarbage(t *testing.T) {
	t.Parallel()
	forKinds(t, []string{"ss", "sn"}, func(t *testing.T, kinds string) {
		lines := 100_000
		if !testsize.Long() || raceDetector {
			lines = 10_000
		}
		base := *seed
		if base == 0 {
			base = rand.Uint64N(1e9)
		}
		t.Logf("-seed=%d", base)
		m := startMesh(t, mesh.Options{Kinds: kinds})
		target := m.Nodes[0]
		if !isShoal(target) {
			t.Skip("nats-server panics at some lines, and goes on listing routes that were closed")
		}
		watchers := []*mesh.Watcher{watch(t, target), watch(t, m.Nodes[1])}
		awaitAddresses(t, watchers, m.Nodes)
		before, err := target.Peers()
		must(t, err)
		work := startWorkload(t, m, m.Nodes)

		const perConnection = 20
		var sent, registered atomic.Int64
		var sending sync.WaitGroup
		for worker := range uint64(4) {
			sending.Go(func() {
				random := rand.New(rand.NewPCG(base, worker))
				for i := 0; sent.Load() < int64(lines) && !t.Failed(); i++ {
					name := fmt.Sprintf("garbage-%d-%d", worker, i)
					shake := ""
					if i%2 == 1 {
						shake = routeHandshake(name, target.Cluster)
					}
					var text bytes.Buffer
					for range perConnection {
						text.Write(garbageLine(random, target.Cluster))
					}
					ok, err := sendToCluster(target.ClusterAddr(), shake, text.Bytes())
					if err != nil {
						t.Errorf("%s: %v", name, err)
						return
					}
					if ok {
						registered.Add(1)
					}
					sent.Add(perConnection)
				}
			})
		}
		began := time.Now()
		sending.Wait()
		t.Logf("%d lines in %v, %d handshakes", sent.Load(), time.Since(began), registered.Load())
		if registered.Load() < sent.Load()/perConnection/2-10 {
			t.Errorf("only %d handshakes were answered", registered.Load())
		}

		work.stop(t, m)
		must(t, mesh.Poll(meshTimeout, func() error {
			after, err := target.Peers()
			if err != nil {
				return err
			}
			if got, want := fmt.Sprint(rids(after)), fmt.Sprint(rids(before)); got != want {
				return fmt.Errorf("the routes are %s instead of %s", got, want)
			}
			return nil
		}))
		nc := connectNode(t, target)
		for _, subject := range []string{"garbage.x", "garbage.y.z", "garbage.1"} {
			must(t, mesh.Poll(meshTimeout, func() error { return wantNoResponders(nc, subject) }))
		}
		awaitAddresses(t, watchers, m.Nodes)
		meshPublish(t, m)
	})
}

// rids returns the route IDs for each peer.
func rids(peers mesh.Peers) map[string][]uint64 {
	all := map[string][]uint64{}
	for id, routes := range peers {
		for _, r := range routes {
			all[id] = append(all[id], r.RID)
		}
	}
	return all
}

// routeHandshake returns the CONNECT, INFO and PING that open a route.
func routeHandshake(name, cluster string) string {
	return fmt.Sprintf(`CONNECT {"verbose":false,"pedantic":false,"headers":true,"name":"%s","cluster":"%s","lnoc":true,"ln":true}`+"\r\n"+
		`INFO {"server_id":"%s","server_name":"%s","version":"2.15.2","proto":1,"host":"127.0.0.1","port":1,"headers":true,`+
		`"max_payload":1048576,"cluster":"%s","lnoc":true,"lnocu":true,"ln":true,"connect_urls":["10.0.0.1:4222"]}`+"\r\nPING\r\n",
		name, cluster, name, name, cluster)
}

// sendToCluster sends an optional handshake and then text to a cluster port. It half-closes the connection
// and waits for the server to close it. It reports whether the handshake established a route.
func sendToCluster(addr, handshake string, text []byte) (ok bool, err error) {
	socket, err := net.DialTimeout("tcp", addr, 10*time.Second)
	if err != nil {
		return false, err
	}
	defer socket.Close()
	if err := socket.SetDeadline(time.Now().Add(meshTimeout)); err != nil {
		return false, err
	}
	reader := bufio.NewReaderSize(socket, 4<<10)
	if handshake != "" {
		// After the second PONG, both sides consider the route established.
		if _, err := socket.Write([]byte(handshake)); err != nil {
			return false, err
		}
		for pongs := 0; pongs < 2; {
			line, err := reader.ReadString('\n')
			if err != nil {
				return false, fmt.Errorf("handshake: %w", err)
			}
			switch strings.TrimSpace(line) {
			case "PING":
				_, _ = socket.Write([]byte("PONG\r\n"))
			case "PONG":
				if pongs++; pongs < 2 {
					_, _ = socket.Write([]byte("PING\r\n"))
				}
			}
		}
		ok = true
	}
	_, _ = socket.Write(text)
	_ = socket.(*net.TCPConn).CloseWrite()
	if _, err := io.Copy(io.Discard, reader); err != nil {
		if timeout, is := err.(net.Error); is && timeout.Timeout() {
			return ok, fmt.Errorf("the server does not close a connection that got %q: %w", text, err)
		}
	}
	return ok, nil
}

// garbageLines are the templates for garbageLine. No other client uses their subjects.
var garbageLines = []string{
	"RS+ $G garbage.x\r\n", "RS+ $G garbage.> q 3\r\n", "RS- $G garbage.x\r\n", "RS- $G garbage.> q\r\n",
	"LS+ LC $G garbage.*\r\n", "LS+ LC $G garbage.y q 1\r\n", "LS- LC $G garbage.*\r\n", "RS+ $SYS garbage.s\r\n",
	"RMSG $G garbage.x 2\r\nhi\r\n", "RMSG $G garbage.x reply 2\r\nhi\r\n", "RMSG $G garbage.x | q 2\r\nhi\r\n",
	"RMSG $G garbage.x + reply q r 5\r\nhello\r\n", "RMSG $G garbage.1 0\r\n\r\n",
	"HMSG $G garbage.x 18 20\r\nNATS/1.0\r\nA: b\r\n\r\nhi\r\n", "HMSG $G garbage.x + reply q 18 20\r\nNATS/1.0\r\nA: b\r\n\r\nhi\r\n",
	"LMSG LC $G garbage.x 0 1\r\nx\r\n", "LMSG LC $G garbage.x | q 18 20\r\nNATS/1.0\r\nA: b\r\n\r\nhi\r\n",
	"PING\r\n", "PONG\r\n", "+OK\r\n", "A+ $G\r\n", "A- $G\r\n", "-ERR 'Something'\r\n",
	"CONNECT {\"headers\":true,\"name\":\"garbage\",\"cluster\":\"CLUSTER\",\"lnoc\":true}\r\n",
	"INFO {\"server_id\":\"garbage\",\"server_name\":\"garbage\",\"proto\":1,\"host\":\"127.0.0.1\",\"port\":1,\"headers\":true,\"cluster\":\"CLUSTER\"}\r\n",
	"INFO {\"server_id\":\"other\",\"server_name\":\"o\",\"ip\":\"nats-route://127.0.0.1:1/\",\"cluster\":\"CLUSTER\",\"gossip_mode\":1}\r\n",
	"SUB garbage.x 1\r\n", "PUB garbage.x 2\r\nhi\r\n", "MSG garbage.x 1 2\r\nhi\r\n", "\r\n", " \r\n",
}

// garbageLine returns a template with zero to three random mutations.
func garbageLine(random *rand.Rand, cluster string) []byte {
	line := []byte(strings.ReplaceAll(garbageLines[random.IntN(len(garbageLines))], "CLUSTER", cluster))
	for range random.IntN(4) {
		at := random.IntN(len(line))
		switch random.IntN(6) {
		case 0:
			line[at] = byte(random.IntN(256))
		case 1:
			line[at] ^= 1 << random.IntN(8)
		case 2:
			line = append(line[:at], line[at+1:]...)
		case 3:
			line = append(line[:at], append([]byte{" \t\r\n|+0"[random.IntN(7)]}, line[at:]...)...)
		case 4:
			line = line[:at]
		case 5:
			line = append(line, line[at:]...)
		}
		if len(line) == 0 {
			return []byte("\n")
		}
	}
	return line
}
