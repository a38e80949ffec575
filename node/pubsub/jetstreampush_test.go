package pubsub

import "testing"

func TestUnpackPush(t *testing.T) {
	for _, packed := range []struct{ reply, subject string }{
		{"$JS.ACK.S.C.1.1.1.17.4", "ev.0"},
		{"$JS.ACK.S.C.1.1.1.17.4", "ev@x.0"},
		{"$JS.ACK.S@1.C@2.1.1.1.17.4", "ev"},
		{"$JS.ACK._.ABCDEFGH.S.C.1.1.1.17.4", "a.subject.with.more.dots@x"},
		{"$JS.ACK.here@home.ABCDEFGH.S@1.C@2.1.1.1.17.4", "ev.0"},
	} {
		reply, subject, ok := unpackPush([]byte(packed.reply + "@" + packed.subject))
		if !ok || string(reply) != packed.reply || string(subject) != packed.subject {
			t.Errorf("%+v became %q and %q", packed, reply, subject)
		}
	}
	for _, plain := range []string{"back@x", "$JS.ACK.S.C.1.1.1.17.4", "$JS.ACK.S@ev.0", "$JS.ACK.S@1.C@2.1.1.1.17.4", "$JS.ACK.S.C.1.1.1.17.4@"} {
		if reply, subject, ok := unpackPush([]byte(plain)); ok {
			t.Errorf("%s became %q and %q", plain, reply, subject)
		}
	}
}
