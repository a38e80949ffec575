package membership

import (
	"bytes"
	"fmt"
	"net"
	"slices"
	"testing"
	"time"
)

// FuzzGossip sends arbitrary packets and streams to two members. One has no key, so all its input reaches
// memberlist and serf. It must stay a live member.
func FuzzGossip(f *testing.F) {
	node := startNode(f, newNetwork(), "target", nil)
	key := bytes.Repeat([]byte{1}, 32)
	sealed := startNode(f, newNetwork(), "sealed", nil, func(o *Options) { o.Keys = [][]byte{key} })
	from := &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1}
	label := func(b ...byte) []byte { return slices.Concat(labelHeader, b) }
	for _, b := range [][]byte{
		nil, labelHeader, {tunnelMark, 0, 9, 1}, {offerMark, 0, 5, 1, 2, 3, 4, 5, 0, 0}, label(6, 0x83), label(10, 0xff, 0xff, 0xff, 0xff), label(9, 0x81),
		label(7, 2, 0, 1, 0, 1, 0, 0), label(append([]byte{typeAlive, 0x82, 0xa4}, "Node\xa1x\xa5State\x00"...)...), label(0, 0x80), label(1, 0x80), label(2, 0x80),
		label(3, 0x80), label(5, 0x80), label(8, 0, 0x80), label(8, 5, 0x80), label(12, 0, 0, 0, 0, 4), label(13, 0x80), label(6, 0x80, 0x80),
	} {
		f.Add(b, false)
		f.Add(b, true)
	}
	f.Fuzz(func(t *testing.T, b []byte, stream bool) {
		for _, n := range []*testNode{node, sealed} {
			if !stream {
				if now := time.Now(); n.transport.admitPacket(b, from, now) {
					n.transport.deliver(bytes.Clone(b), from, now)
				}
				continue
			}
			ours, theirs := net.Pipe()
			n.ServeStream(theirs, func() {})
			_ = ours.SetDeadline(time.Now().Add(time.Second))
			hello := make([]byte, 1+nonceSize)
			if _, err := ours.Read(hello); err != nil {
				t.Fatal(err)
			}
			answer := []byte{0}
			if hello[0] != 0 {
				answer = append([]byte{1}, keyProof(key, hello[1:])...)
			}
			if _, err := ours.Write(answer); err != nil {
				t.Fatal(err)
			}
			_, _ = ours.Read(make([]byte, 1))
			_, _ = ours.Write(b)
			ours.Close()
		}
		eventually(t, "it is still a member", func() string {
			if m, ok := node.Member(node.o.ID); !ok || !m.Self || !m.IsLive() {
				return fmt.Sprintf("%+v", m)
			}
			return ""
		})
	})
}

func FuzzInspector(f *testing.F) {
	f.Add([]byte{typeSuspect, 0x83})
	f.Add([]byte{typeCompound, 1, 0, 2, typeAlive, 0x80})
	f.Add([]byte{typeCompressed, 0x82, 0xa4, 'A', 'l', 'g', 'o', 0, 0xa3, 'B', 'u', 'f', 0xa1, 'x'})
	f.Add([]byte{typeChecksum, 0, 0, 0, 0, typeAlive})
	f.Fuzz(func(t *testing.T, b []byte) {
		in := &inspector{view: newView()}
		in.sent(append(slices.Clone(labelHeader), b...), time.Now())
		in.received(append(slices.Clone(labelHeader), b...), time.Now())
		if len(in.view.members()) != 0 {
			t.Error("a packet created members")
		}
	})
}
