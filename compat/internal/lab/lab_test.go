package lab

import (
	"errors"
	"net"
	"os"
	"testing"
	"time"

	"shoal/compat/internal/broker"
)

// makeLab makes a network without servers.
func makeLab(t *testing.T, cables bool) *Lab {
	t.Helper()
	if err := Check(); err != nil {
		if os.Getenv("CI") == "true" {
			t.Fatal(err)
		}
		t.Skip(err)
	}
	l, err := New(Options{Nodes: 4, Kind: broker.Shoal, Cables: cables})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(l.Close)
	return l
}

// sendPackets sends UDP packets from one node to another. It returns how many arrive, and the time from the
// first send to the last arrival.
func sendPackets(t *testing.T, from, to *Node, count int) (arrived int, took time.Duration) {
	t.Helper()
	var (
		in  net.PacketConn
		out net.Conn
		err error
	)
	to.namespace.Do(func() { in, err = net.ListenPacket("udp4", ":9000") })
	if err != nil {
		t.Fatal(err)
	}
	defer in.Close()
	if out, err = from.namespace.Dial("udp4", to.IP+":9000"); err != nil {
		t.Fatal(err)
	}
	defer out.Close()
	began := time.Now()
	go func() {
		for range count {
			_, _ = out.Write(make([]byte, 1000)) // fails once the receiver has timed out
			time.Sleep(100 * time.Microsecond)
		}
	}()
	buffer := make([]byte, 2000)
	for arrived < count {
		_ = in.SetReadDeadline(time.Now().Add(1500 * time.Millisecond))
		if _, _, err := in.ReadFrom(buffer); err != nil {
			break
		}
		arrived++
		took = time.Since(began)
	}
	return arrived, took
}

func TestPartition(t *testing.T) {
	l := makeLab(t, false)
	if n, _ := sendPackets(t, l.Nodes[0], l.Nodes[3], 10); n == 0 {
		t.Error("nothing arrives before the network is partitioned")
	}
	if err := l.Partition(); err != nil {
		t.Fatal(err)
	}
	if n, _ := sendPackets(t, l.Nodes[0], l.Nodes[3], 10); n > 0 {
		t.Error("packets arrive from the other side of a network that is partitioned")
	}
	if n, _ := sendPackets(t, l.Nodes[0], l.Nodes[1], 10); n == 0 {
		t.Error("nothing arrives from the same side")
	}
	if err := l.Heal(); err != nil {
		t.Fatal(err)
	}
	if n, _ := sendPackets(t, l.Nodes[0], l.Nodes[3], 10); n == 0 {
		t.Error("nothing arrives after the network is repaired")
	}
}

func TestFaults(t *testing.T) {
	const packets = 1000
	l := makeLab(t, true)
	a, b := l.Nodes[0], l.Nodes[1]
	if n, _ := sendPackets(t, a, b, packets); n < packets*9/10 {
		t.Errorf("only %d of %d packets pass a cable without a fault", n, packets)
	}
	b.Break(Fault{Loss: 0.3})
	if n, _ := sendPackets(t, a, b, packets); n < packets*5/10 || n > packets*8/10 {
		t.Errorf("%d of %d packets pass a cable that loses 30 %%", n, packets)
	}
	b.Break(Fault{Loss: 1, OnlyUDP: true})
	if n, _ := sendPackets(t, a, b, 10); n > 0 {
		t.Errorf("%d packets pass a cable that loses all of UDP", n)
	}
	// TCP is not affected: the refusal from the closed port gets through.
	if _, err := a.namespace.Dial("tcp", b.IP+":9000"); err == nil || errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("TCP got %v instead of a refusal", err)
	}
	b.Break(Fault{Delay: 300 * time.Millisecond})
	if n, took := sendPackets(t, a, b, 1); n != 1 || took < 300*time.Millisecond {
		t.Errorf("%d packets took %v on a cable that takes 0.3 s", n, took)
	}
	b.Break(Fault{Rate: 1e6})
	if n, took := sendPackets(t, a, b, 300); n != 300 || took < 250*time.Millisecond {
		t.Errorf("%d of 300 packets of 1 kB took %v on a cable for 1 MB/s", n, took)
	}
}

// TestThreads creates many namespaces and checks that each affects only its own thread, which must not be the
// main thread.
func TestThreads(t *testing.T) {
	makeLab(t, false)
	own, err := os.Readlink("/proc/self/ns/net")
	if err != nil {
		t.Fatal(err)
	}
	for range 20 {
		n, err := NewNamespace()
		if err != nil {
			t.Fatal(err)
		}
		var there string
		n.Do(func() { there, err = os.Readlink("/proc/thread-self/ns/net") })
		if err != nil || there == own {
			t.Errorf("on the thread of a namespace: %s, %v", there, err)
		}
		n.Close()
		if now, _ := os.Readlink("/proc/thread-self/ns/net"); now != own {
			t.Errorf("this thread is in %s instead of %s", now, own)
		}
	}
}
