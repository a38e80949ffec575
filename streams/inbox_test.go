package streams

import (
	"slices"
	"testing"

	pb "go.etcd.io/raft/v3/raftpb"

	"shoal/streams/group"
)

func TestInboxDropsOldHeartbeats(t *testing.T) {
	var in inbox
	var want []group.Envelope
	for _, m := range []struct {
		from   MemberID
		kind   pb.MessageType
		isKept bool
	}{
		{1, pb.MsgHeartbeat, false},
		{1, pb.MsgApp, true},
		{2, pb.MsgHeartbeatResp, false},
		{1, pb.MsgHeartbeatResp, true},
		{1, pb.MsgHeartbeat, true},
		{2, pb.MsgHeartbeatResp, true},
		{1, pb.MsgApp, true},
	} {
		e := group.Envelope{Message: &pb.Message{From: new(m.from), Type: new(m.kind)}}
		if in.addEnvelope(e); m.isKept {
			want = append(want, e)
		}
	}
	if got, _ := in.take(nil); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
