package link

import (
	"bufio"
	"bytes"
	"reflect"
	"testing"

	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"shoal/streams/group"
)

func sampleFrames() []frame {
	n := func(v uint64) *uint64 { return &v }
	return []frame{
		{kind: kindKeepalive},
		{kind: kindHello, hello: hello{1, 2, nodeA, "a", "c"}},
		{kind: kindRequest, call: 1, to: nodeB, method: "echo", body: []byte("x")},
		{kind: kindFailure, call: 1, body: []byte("no")},
		{kind: kindEnvelope, envelope: group.Envelope{Group: 70000, Health: 3, Message: &pb.Message{
			Type: pb.MsgApp.Enum(), To: n(1), From: n(2), Term: n(3), LogTerm: n(4), Index: n(5), Commit: n(6),
			Reject: new(true), RejectHint: n(7), Context: []byte("context"),
			Snapshot: &pb.Snapshot{Data: []byte("files"), Metadata: &pb.SnapshotMetadata{Index: n(8)}},
			Entries:  []*pb.Entry{{Type: pb.EntryConfChangeV2.Enum(), Term: n(9), Index: n(10), Data: []byte("data")}},
		}}},
	}
}

func checkRoundTrip(t *testing.T, want frame) {
	var e encoder
	var wire bytes.Buffer
	e.frame(&want)
	e.flush(&wire)
	d := decoder{r: bufio.NewReader(&wire)}
	got := d.frame(d.kind())
	if want.envelope.Message != nil && proto.Equal(got.envelope.Message, want.envelope.Message) {
		got.envelope.Message = want.envelope.Message
	}
	if d.err != nil || d.r.Buffered() > 0 || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v and %v, want %+v", got, d.err, want)
	}
}

func TestFramesKeepAllFields(t *testing.T) {
	for _, f := range sampleFrames() {
		checkRoundTrip(t, f)
	}
	// A new version of raft may add a field that the encoder would drop.
	count := func(m proto.Message) int { return m.ProtoReflect().Descriptor().Fields().Len() }
	if m, e := count(new(pb.Message)), count(new(pb.Entry)); m != 14 || e != 4 {
		t.Errorf("a message has %d fields, and an entry %d", m, e)
	}
}

func FuzzConnection(f *testing.F) {
	for _, sample := range sampleFrames() {
		var e encoder
		e.greeting(laneCalls, hello{})
		e.frame(&sample)
		f.Add(e.buf)
	}
	f.Fuzz(func(t *testing.T, input []byte) {
		d := decoder{r: bufio.NewReader(bytes.NewReader(input))}
		if _, _, err := d.greeting(); err != nil {
			return
		}
		for next := d.frame(d.kind()); d.err == nil; next = d.frame(d.kind()) {
			checkRoundTrip(t, next)
		}
	})
}
