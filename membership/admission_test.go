package membership

import (
	"log/slog"
	"maps"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/memberlist"

	"shoal/throttle"
)

func TestAdmission(t *testing.T) {
	good := map[string]string{"n": "a", "c": "x", "p": "1-1", "s": "a"}
	with := func(k, v string) map[string]string {
		tags := maps.Clone(good)
		tags[k] = v
		return tags
	}
	log := new(logBuffer)
	v := newView()
	a := &admission{
		accepted: make(map[string]validMember), self: newID(), cluster: func() (string, bool) { return "x", true }, view: v, limit: new(throttle.PerKey),
		log: slog.New(slog.NewTextHandler(log, nil)),
	}
	member := func(tags map[string]string) *memberlist.Node {
		var meta []byte
		codec.NewEncoderBytes(&meta, new(codec.MsgpackHandle)).MustEncode(tags)
		return &memberlist.Node{Name: newID(), Addr: net.IPv4(10, 0, 0, 1), Port: 6222, Meta: append([]byte{tagsMark}, meta...)}
	}
	named := func(name string) *memberlist.Node {
		m := member(good)
		m.Name = name
		return m
	}
	for name, tt := range map[string]struct {
		m   *memberlist.Node
		err string // substring of the error; empty for success
	}{
		"good":            {member(good), ""},
		"future protocol": {member(with("p", "1-9")), ""},
		"unfixed name":    {member(with("c", "~y")), ""},
		"other name":      {member(with("c", "y")), `a (`},
		"field":           {member(with("c", "y")), `the cluster name is "y", ours is "x"`},
		"new protocol":    {member(with("p", "2-3")), "the protocol range is 2-3, ours is 1-1"},
		"no tags":         {member(nil), "state"},
		"absurd tag":      {member(with("\x00\xff", "x")), "printed"},
		"absurd name":     {member(with("n", "\x1b]0;owned\a")), "server name"},
		"other ID":        {named("web-1"), "server ID"},
		"no meta":         {&memberlist.Node{Name: newID(), Addr: net.IPv4(10, 0, 0, 1)}, "tags are missing or malformed"},
		"truncated tags":  {&memberlist.Node{Name: newID(), Addr: net.IPv4(10, 0, 0, 1), Meta: []byte{255, 0x81, 0xa9, 'x'}}, "decoded"},
		"no address":      {&memberlist.Node{Name: newID()}, "the address has 0 bytes"},
		"left member":     {&memberlist.Node{Name: "web-1", State: memberlist.StateLeft}, ""},
		"itself":          {&memberlist.Node{Name: a.self}, ""},
	} {
		err := a.NotifyMerge([]*memberlist.Node{member(good), tt.m})
		if tt.err == "" && err != nil || tt.err != "" && (err == nil || !strings.Contains(err.Error(), tt.err)) {
			t.Errorf("%s: %v", name, err)
		}
		if err != nil && !printable(err.Error()) {
			t.Errorf("%s: %q", name, err)
		}
	}
	// The cluster name of a cached member is compared every time, and changed tags are validated again.
	same := member(with("c", "~x"))
	for _, tags := range []map[string]string{good, with("c", "y")} {
		changed := member(tags)
		changed.Name = same.Name
		for range 2 {
			if err := a.NotifyAlive(same); err != nil {
				t.Error(err)
			}
			if err := a.NotifyAlive(changed); (err != nil) != (tags["c"] == "y") {
				t.Errorf("%v: %v", tags, err)
			}
		}
	}
	if a.refused.Load() == 0 {
		t.Error("nothing was counted")
	}
	var events []event
	for range maxMembers {
		events = append(events, event{joined, Member{ID: newID()}})
	}
	v.apply(time.Now(), events...)
	known := member(good)
	known.Name = events[0].m.ID
	if err := a.NotifyMerge([]*memberlist.Node{known}); err != nil {
		t.Error(err)
	}
	for range 1000 {
		if a.NotifyMerge([]*memberlist.Node{member(good)}) == nil {
			t.Fatal("a member above the limit was accepted")
		}
	}
	if n := strings.Count(log.String(), "\n"); n > 10 {
		t.Errorf("%d lines:\n%s", n, log)
	}
}
