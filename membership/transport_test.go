package membership

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"shoal/throttle"
)

// newForeignPacket returns a transport with keys, and a packet that none of the keys decrypts.
func newForeignPacket(t testing.TB, size int) (*transport, []byte) {
	t.Helper()
	k, err := newKeyring([][]byte{bytes.Repeat([]byte{1}, 32), bytes.Repeat([]byte{2}, 32)})
	if err != nil {
		t.Fatal(err)
	}
	o := &Options{Logger: slog.New(slog.DiscardHandler)}
	tr := newTransport(o, &inspector{view: newView(), keyring: k.keys}, new(throttle.PerKey))
	return tr, append(bytes.Clone(labelHeader), randomBytes(size-len(labelHeader))...)
}

// BenchmarkForeignPacket measures the cost of refusing a packet from a sender without a key, excluding the
// socket read.
func BenchmarkForeignPacket(b *testing.B) {
	for _, size := range []int{64, 1400, maxPacketSize} {
		b.Run("", func(b *testing.B) {
			tr, packet := newForeignPacket(b, size)
			from := &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1}
			b.SetBytes(int64(size))
			b.ReportAllocs()
			for b.Loop() {
				if tr.admitPacket(packet, from, time.Now()) {
					b.Fatal("it was accepted")
				}
			}
		})
	}
}

// TestOnlyEncryptedPackets checks that packets from a sender without a key never reach memberlist.
func TestOnlyEncryptedPackets(t *testing.T) {
	tr, packet := newForeignPacket(t, 500)
	from := &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1}
	plain := append(bytes.Clone(labelHeader), typeAlive, 0x80)
	for _, p := range [][]byte{packet, plain, labelHeader, nil} {
		if tr.admitPacket(p, from, time.Now()) {
			t.Errorf("%.20q was accepted", p)
		}
	}
	if tr.refused.Load() != 4 {
		t.Errorf("%d were counted", tr.refused.Load())
	}
}

func TestWithoutUDP(t *testing.T) {
	for _, how := range []string{"no socket", "blocked"} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			nw := newNetwork()
			nodes := startCluster(t, nw, 4, func(o *Options) {
				o.Answer = func(string, string, []byte) []byte { return []byte{1} }
				if how == "no socket" {
					o.Packets = nil
				}
			})
			nw.set(func(nw *network) { nw.noUDP = true })
			waitConverged(t, nodes)
			nodes[0].waitLog("UDP", "TCP")
			eventually(t, "all answers", func() string {
				answers, err := nodes[0].Query(context.Background(), "anything", nil)
				if err != nil || len(answers) != 4 {
					return fmt.Sprint(len(answers), err)
				}
				return ""
			})
			nodes[3].kill()
			waitLiveness(t, nodes[:3], nodes[3], Failed)
			if h := nodes[0].Health(); h.Repairs != 0 || h.NoUDP != (how == "no socket") {
				t.Errorf("%+v", h)
			}
		})
	}
}

func TestPacketLoss(t *testing.T) {
	t.Parallel()
	nw := newNetwork()
	nw.loss = 0.3
	nodes := startCluster(t, nw, 5, func(o *Options) { o.Profile = LAN })
	waitConverged(t, nodes)
	for range 4 {
		if err := nodes[1].SetState(context.Background(), Active); err != nil {
			t.Fatal(err)
		}
	}
	eventually(t, "the state", func() string {
		for _, n := range nodes {
			if m, _ := n.Member(nodes[1].o.ID); m.State != Active {
				return n.o.Name
			}
		}
		return ""
	})
	// A member may be suspected briefly, but it refutes that and is never marked as failed.
	for _, n := range nodes {
		for _, m := range n.Members() {
			if m.Liveness > Suspect {
				t.Errorf("%s thinks that %s has %s", n.o.Name, m.Name, m.Liveness)
			}
		}
	}
	waitConverged(t, nodes)
}

func TestHostileInput(t *testing.T) {
	t.Parallel()
	nw := newNetwork()
	nodes := startCluster(t, nw, 3, func(o *Options) { o.Profile = LAN })
	waitConverged(t, nodes)
	before := slices.Clone(nodes[0].Members())
	udp, err := net.Dial("udp", nodes[0].addr)
	if err != nil {
		t.Fatal(err)
	}
	defer udp.Close()
	stranger := startNode(t, newNetwork(), "stranger", nil, func(o *Options) { o.Keys = [][]byte{bytes.Repeat([]byte{9}, 32)} })
	_ = stranger
	// Set SHOAL_DATAGRAMS=1000000 for a longer run.
	datagrams := 20000
	if n, err := strconv.Atoi(os.Getenv("SHOAL_DATAGRAMS")); err == nil {
		datagrams = n
	}
	for i := range datagrams {
		b := randomBytes(1 + i%1600)
		switch i % 4 {
		case 1: // the right label
			b = append(slices.Clone(labelHeader), b...)
		case 2: // the right label and a message type
			b = append(append(slices.Clone(labelHeader), byte(i/4%16)), b...)
		case 3: // another label
			b = append([]byte("\xf4\x05other"), b...)
		}
		_, _ = udp.Write(b)
		if i%50 == 0 {
			time.Sleep(time.Millisecond) // otherwise the kernel drops most packets
		}
	}
	streams := [][]byte{
		nil, []byte("GET / HTTP/1.0\r\n\r\n"), labelHeader[:3], labelHeader, append(slices.Clone(labelHeader), 6, 0x83),
		[]byte("\xf4\x05other\x06"), append(slices.Clone(labelHeader), 10, 0xff, 0xff, 0xff, 0xff), {tunnelMark, 0xff, 0xff},
		append([]byte{tunnelMark, 0, 9}, "not gossip"...), {offerMark, 0, 5, 1, 2, 3, 4, 5, 0, 0}, {offerMark, 0xff, 0xff},
		append(slices.Clone(labelHeader), 9, 0x81),
	}
	for range 20 {
		for _, b := range streams {
			nc, err := net.Dial("tcp", nodes[0].addr)
			if err != nil {
				t.Fatal(err)
			}
			_, _ = nc.Write(append([]byte{0}, b...)) // 0 is the handshake response of a peer without keys
			nc.Close()
		}
	}
	eventually(t, "refused", func() string {
		if n := nodes[0].Health().Refused; n < 100 {
			return fmt.Sprint(n)
		}
		return ""
	})
	waitConverged(t, nodes)
	if now := nodes[0].Members(); !slices.EqualFunc(before, now, func(a, b Member) bool {
		a.Since, b.Since = time.Time{}, time.Time{} // on a busy machine the flood can cause a brief suspicion
		return a.equivalent(&b)
	}) {
		t.Errorf("the members have changed:\n%+v\n%+v", before, now)
	}
	if n := strings.Count(nodes[0].log.String(), "Refused"); n > 8 {
		t.Errorf("%d lines:\n%s", n, nodes[0].log)
	}
}
