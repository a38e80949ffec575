package compat

import (
	"bytes"
	"compress/lzw"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"shoal/compat/internal/mesh"
)

// TestMeshAttacker attacks the cluster port without credentials. It sends forged members that are older than
// the real servers of the same name, decompression bombs and idle connections. Servers with a password and
// default settings must keep working, and a restarted server must rejoin.
func TestMeshAttacker(t *testing.T) {
	t.Parallel()
	m := startMesh(t, mesh.Options{Kinds: "sss", User: "cluster", Password: "never-told"})
	late := m.Nodes[2]
	must(t, late.Term())
	must(t, mesh.Poll(meshTimeout, func() error { return checkPeerCount(m.Nodes[0], 1) }))

	attacker := newAttacker(t)
	var attacks sync.WaitGroup
	for _, n := range m.Nodes[:2] {
		attacks.Go(func() {
			for i := range 200 {
				for _, name := range []string{m.Nodes[0].Name, m.Nodes[1].Name, fmt.Sprint("made-up-", i)} {
					attacker.sendPacket(n, forgedMember(name, n.Cluster, attacker.port(), i))
				}
				attacker.sendPacket(n, compressed(bytes.Repeat([]byte{0}, 1<<20)))
			}
		})
		attacks.Go(func() {
			for range 20 {
				attacker.sendStream(t, n, "GOSSIP\r\n", compressed(bytes.Repeat([]byte{0}, 4<<20)))
				attacker.sendStream(t, n, "GOSSIP 2\r\n\x00", compressed(bytes.Repeat([]byte{0}, 4<<20)))
			}
			for i := range 300 {
				attacker.openIdle(t, n, []string{"GOSSIP\r\nP", "GOSSIP 2\r\n", ""}[i%3])
			}
		})
	}
	attacks.Wait()
	must(t, late.Start())
	awaitMesh(t, m)
	work := startWorkload(t, m, m.Nodes)
	work.stop(t, m)
	for _, n := range m.Nodes {
		if log := n.Log(); strings.Count(log, "Refused packets") > 5 {
			t.Errorf("%s fills its log:\n%s", n, log)
		}
	}
}

// checkPeerCount returns an error unless the node has want peers.
func checkPeerCount(n *mesh.Node, want int) error {
	peers, err := n.Peers()
	if err == nil && len(peers) != want {
		err = fmt.Errorf("%s has routes to %d others, not to %d", n, len(peers), want)
	}
	return err
}

// attacker can reach the cluster ports but has no credentials. It answers probes like a member.
type attacker struct {
	udp net.PacketConn

	mu    sync.Mutex // guards conns
	conns []net.Conn
}

func newAttacker(t *testing.T) *attacker {
	t.Helper()
	udp, err := net.ListenPacket("udp", "127.0.0.1:0")
	must(t, err)
	a := &attacker{udp: udp}
	var answering sync.WaitGroup
	answering.Go(func() {
		b := make([]byte, 64<<10)
		for {
			n, from, err := udp.ReadFrom(b)
			if err != nil {
				return
			}
			// An ack repeats the ping's sequence number, which takes one to five bytes.
			if _, rest, ok := bytes.Cut(b[:n], []byte("SeqNo")); ok && len(rest) > 5 {
				number := rest[:1+map[byte]int{0xcc: 1, 0xcd: 2, 0xce: 4}[rest[0]]]
				answer := slices.Concat([]byte("\x02\x82\xa5SeqNo"), number, []byte("\xa7Payload\xa0"))
				_, _ = udp.WriteTo(labelled(answer), from)
			}
		}
	})
	t.Cleanup(func() {
		udp.Close()
		answering.Wait()
		for _, nc := range a.conns {
			nc.Close()
		}
	})
	return a
}

func (a *attacker) port() int { return a.udp.LocalAddr().(*net.UDPAddr).Port }

// sendPacket sends a gossip message to a node over UDP.
func (a *attacker) sendPacket(n *mesh.Node, message []byte) {
	to, err := net.ResolveUDPAddr("udp", n.ClusterAddr())
	if err == nil {
		_, _ = a.udp.WriteTo(labelled(message), to)
	}
}

// sendStream sends a gossip message to a node over TCP and waits until the node closes the connection.
func (a *attacker) sendStream(t *testing.T, n *mesh.Node, begin string, message []byte) {
	nc, err := net.Dial("tcp", n.ClusterAddr())
	if err != nil {
		t.Error(err)
		return
	}
	defer nc.Close()
	_ = nc.SetDeadline(time.Now().Add(meshTimeout))
	_, _ = nc.Write(append([]byte(begin), labelled(message)...))
	_, _ = io.Copy(io.Discard, nc)
}

// openIdle opens a connection to a node and leaves it open until the test ends.
func (a *attacker) openIdle(t *testing.T, n *mesh.Node, begin string) {
	nc, err := net.Dial("tcp", n.ClusterAddr())
	if err != nil {
		t.Error(err)
		return
	}
	_, _ = io.WriteString(nc, begin)
	a.mu.Lock()
	defer a.mu.Unlock()
	a.conns = append(a.conns, nc)
}

// labelled puts the label of shoal's gossip in front of a message.
func labelled(message []byte) []byte { return append([]byte("\xf4\x06shoal2"), message...) }

// forgedMember returns an alive message for a member with a start time in 1970.
func forgedMember(name, cluster string, port, number int) []byte {
	tags := encodeMsgpack(map[string]any{"n": name, "c": cluster, "v": "0.1.0", "p": "1-1", "s": "a", "b": "1"})
	news := encodeMsgpack(map[string]any{
		"Incarnation": 1, "Node": fmt.Sprintf("N%055d", number), "Addr": []byte{127, 0, 0, 1}, "Port": port,
		"Meta": append([]byte{255}, tags...), "Vsn": []byte{1, 5, 2, 2, 5, 5},
	})
	return append([]byte{4}, news...)
}

// compressed returns a gossip message that decompresses to b.
func compressed(b []byte) []byte {
	var short bytes.Buffer
	w := lzw.NewWriter(&short, lzw.LSB, 8)
	_, _ = w.Write(b)
	_ = w.Close()
	return append([]byte{9}, encodeMsgpack(map[string]any{"Algo": 0, "Buf": short.Bytes()})...)
}

// encodeMsgpack encodes a map of strings, bytes and numbers as MessagePack, which gossip uses.
func encodeMsgpack(values map[string]any) []byte {
	b := []byte{0x80 | byte(len(values))}
	text := func(s string) { b = append(binary.BigEndian.AppendUint16(append(b, 0xda), uint16(len(s))), s...) }
	for k, v := range values {
		text(k)
		switch v := v.(type) {
		case string:
			text(v)
		case []byte:
			b = append(binary.BigEndian.AppendUint32(append(b, 0xc6), uint32(len(v))), v...)
		case int:
			b = binary.BigEndian.AppendUint32(append(b, 0xce), uint32(v))
		}
	}
	return b
}
