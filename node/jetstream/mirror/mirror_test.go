package mirror

import (
	"fmt"
	"testing"

	"shoal/streams/api"
)

// The behaviour of followers is tested in package jetstream.

func TestLabels(t *testing.T) {
	for want, source := range map[string]*api.Source{
		"O 7 > > o.a id":                   {Name: "O"},
		"O 7 o.* > o.a id":                 {Name: "O", FilterSubject: "o.*"},
		"W:C=Om0r5sMD 7 > > o.a id":        {Name: "W", Consumer: &api.SourceConsumer{Name: "d"}},
		"O 7 o.a\fo.b x\f> o.a id":         {Name: "O", SubjectTransforms: []api.SubjectTransform{{Src: "o.a", Dest: "x"}, {Src: "o.b"}}},
		"O 7 o.* {{ wildcard(1) }} o.a id": {Name: "O", SubjectTransforms: []api.SubjectTransform{{Src: "o.*", Dest: "{{ wildcard(1) }}"}}},
	} {
		l, p := labelOf(source), NewPositions([]*api.Source{source})
		got := l.appendValue(nil, 7, []byte("o.a"), "id")
		if p.Observe(api.AppendHeader(nil, api.HeaderStreamSource, got)); string(got) != want || p[l.key] != 7 {
			t.Errorf("got %q and %v, want %q", got, p, want)
		}
	}
}

func FuzzMetadata(f *testing.F) {
	f.Add("$JS.ACK.S.C.1.2.3.4.5")
	f.Add("$JS.ACK._.hash.S.C.1.2.3.4.5.extra")
	f.Add("O 7 > > o.a id")
	f.Fuzz(func(t *testing.T, text string) {
		p := NewPositions([]*api.Source{{Name: "O"}})
		if p.Observe(api.AppendHeader(nil, api.HeaderStreamSource, text)); len(p) != 1 {
			t.Fatalf("the positions grew to %v", p)
		}
		want, _ := parseDelivery([]byte(text))
		for _, names := range []string{"S.C", "hub.hash.S.C"} {
			if got, ok := parseDelivery(fmt.Appendf(nil, "$JS.ACK.%s.1.%d.%d.%d.%d", names, want.seq, want.consumerSeq, want.time, want.pending)); !ok || got != want {
				t.Fatalf("got %v, want %v", got, want)
			}
		}
	})
}

func TestIsFlowSubject(t *testing.T) {
	for subject, want := range map[string]bool{"$JS.FC.S.c.x": true, "_R_.a.b": true, "$JS.API.STREAM.DELETE.S": false, "$KV.b.k": false} {
		if got := isFlowSubject([]byte(subject)); got != want {
			t.Errorf("%s: got %v", subject, got)
		}
	}
}
