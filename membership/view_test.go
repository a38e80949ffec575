package membership

import (
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/serf/serf"
)

func TestEventsBecomeLiveness(t *testing.T) {
	type step struct {
		kind    eventKind
		tags    string // the member's name in the event
		want    string // liveness, "" if unknown
		changed bool
	}
	suspected, refuted, goodbye, leaves, found, answers := eventKind(100), eventKind(101), eventKind(102), eventKind(103), eventKind(104), eventKind(105)
	for name, steps := range map[string][]step{
		"life":               {{joined, "a", "alive", true}, {updated, "b", "alive", true}, {left, "b", "left", true}, {reaped, "b", "", true}},
		"said twice":         {{joined, "a", "alive", true}, {joined, "a", "alive", false}, {updated, "a", "alive", false}},
		"failed and back":    {{joined, "a", "alive", true}, {failed, "a", "failed", true}, {joined, "a", "alive", true}},
		"failed and left":    {{joined, "a", "alive", true}, {failed, "a", "failed", true}, {left, "a", "left", true}},
		"goodbye":            {{joined, "a", "alive", true}, {goodbye, "", "alive", false}, {failed, "a", "left", true}, {left, "a", "left", false}},
		"late goodbye":       {{joined, "a", "alive", true}, {failed, "a", "failed", true}, {goodbye, "", "left", true}},
		"goodbye and back":   {{joined, "a", "alive", true}, {goodbye, "", "alive", false}, {failed, "a", "left", true}, {joined, "a", "alive", true}, {failed, "a", "failed", true}},
		"silent goodbye":     {{joined, "a", "alive", true}, {leaves, "", "alive", false}, {suspected, "", "alive", false}, {failed, "a", "left", true}},
		"suspect's goodbye":  {{joined, "a", "alive", true}, {suspected, "", "suspect", true}, {goodbye, "", "alive", true}, {left, "a", "left", true}},
		"suspected":          {{joined, "a", "alive", true}, {suspected, "", "suspect", true}, {suspected, "", "suspect", false}, {failed, "a", "failed", true}, {suspected, "", "failed", false}},
		"refuted":            {{joined, "a", "alive", true}, {suspected, "", "suspect", true}, {refuted, "", "alive", true}, {refuted, "", "alive", false}},
		"update of suspect":  {{joined, "a", "alive", true}, {suspected, "", "suspect", true}, {updated, "b", "suspect", true}, {refuted, "", "alive", true}},
		"found dead":         {{joined, "a", "alive", true}, {found, "", "failed", true}, {updated, "a", "failed", false}, {failed, "a", "failed", false}, {answers, "", "failed", false}},
		"wrongly found dead": {{joined, "a", "alive", true}, {found, "", "failed", true}, {answers, "", "alive", true}, {answers, "", "alive", false}},
		"found gone":         {{joined, "a", "alive", true}, {leaves, "", "alive", false}, {found, "", "left", true}, {left, "a", "left", false}},
		"unknown":            {{suspected, "", "", false}, {refuted, "", "", false}, {reaped, "", "", false}},
		"update of unknown":  {{updated, "a", "alive", true}},
		"failure of unknown": {{failed, "a", "failed", true}},
	} {
		v := newView()
		now := time.Now()
		incarnation := uint32(1)
		for i, s := range steps {
			now = now.Add(time.Second)
			for len(v.changed) > 0 {
				<-v.changed
			}
			before, knew := v.member("x")
			switch s.kind {
			case suspected:
				v.suspected(now, "x", incarnation)
			case refuted:
				if before.Liveness == Suspect {
					incarnation++
				}
				v.aliveSent(now, "x", incarnation)
			case goodbye:
				v.leaveGossiped(now, "x", incarnation)
			case leaves:
				v.markLeaving(now, "x")
			case found:
				v.markDead(now, "x")
			case answers:
				v.responded(now, "x")
			default:
				v.apply(now, event{s.kind, Member{ID: "x", Name: s.tags}})
			}
			m, ok := v.member("x")
			got := ""
			if ok {
				got = m.Liveness.String()
			}
			if got != s.want || len(v.changed) > 0 != s.changed {
				t.Errorf("%s, step %d: %q, changed %v", name, i, got, len(v.changed) > 0)
			}
			if ok && (!knew || m.Liveness != before.Liveness) != m.Since.Equal(now) {
				t.Errorf("%s, step %d: since %v", name, i, now.Sub(m.Since))
			}
		}
	}
}

func TestOldIncarnationsAreIgnored(t *testing.T) {
	v := newView()
	now := time.Now()
	v.apply(now, event{joined, Member{ID: "x"}}, event{joined, Member{ID: "me", Self: true}})
	v.aliveSent(now, "x", 5)
	v.suspected(now, "x", 4)
	v.suspected(now, "me", 9)
	v.leaveGossiped(now, "x", 4)
	v.leaveGossiped(now, "me", 9)
	for _, m := range v.members() {
		if m.Liveness != Alive || m.leaving {
			t.Errorf("%+v", m)
		}
	}
	v.suspected(now, "x", 5)
	v.aliveSent(now, "x", 5) // the same incarnation does not refute the suspicion
	if m, _ := v.member("x"); m.Liveness != Suspect || m.Incarnation != 5 {
		t.Errorf("%+v", m)
	}
	if n := v.expire(now.Add(time.Minute), time.Hour); n != 0 {
		t.Error(n)
	}
	if n := v.expire(now.Add(2*time.Hour), time.Hour); n != 1 {
		t.Error(n)
	}
}

func TestRepairSkipsChangedMembers(t *testing.T) {
	v := newView()
	now := time.Now()
	v.apply(now, event{joined, Member{ID: "a"}}, event{joined, Member{ID: "b"}})
	since := v.revisions()
	v.apply(now, event{failed, Member{ID: "b"}}, event{joined, Member{ID: "c"}})
	n := v.repair(now, since, []event{{failed, Member{ID: "a"}}, {left, Member{ID: "b"}}, {reaped, Member{ID: "c"}}, {joined, Member{ID: "d"}}})
	var got []string
	for _, m := range v.members() {
		got = append(got, m.ID+" "+m.Liveness.String())
	}
	if n != 2 || strings.Join(got, ", ") != "a failed, b failed, c alive, d alive" {
		t.Error(n, got)
	}
}

func TestAllSerfEventsAreTranslated(t *testing.T) {
	c := &Cluster{queries: make(chan *serf.Query, 1)}
	for _, typ := range []serf.EventType{serf.EventMemberJoin, serf.EventMemberLeave, serf.EventMemberFailed, serf.EventMemberUpdate, serf.EventMemberReap} {
		batch := c.translate(nil, serf.MemberEvent{Type: typ, Members: []serf.Member{{Name: "x"}, {Name: "y"}}})
		if len(batch) != 2 || batch[1].m.ID != "y" {
			t.Errorf("%s: %+v", typ, batch)
		}
	}
	if batch := c.translate(nil, serf.UserEvent{}); len(batch) != 0 {
		t.Error("a user event became a member event")
	}
	for range 3 { // more than the queue holds
		c.translate(nil, new(serf.Query))
	}
}

// TestRestartedServerIsListedOnce starts a server three times; it crashes twice and then leaves. Only its
// latest run is listed.
func TestRestartedServerIsListedOnce(t *testing.T) {
	c := &Cluster{view: newView()}
	now := time.Now()
	for i, end := range []eventKind{failed, failed, left} {
		m := Member{ID: string(rune('c' - i)), Name: "n", Gossip: "1:1", Boot: now.Add(time.Duration(i) * time.Minute)}
		for _, k := range []eventKind{joined, end} {
			c.view.apply(m.Boot.Add(time.Duration(k)), event{k, m})
			want := map[eventKind]Liveness{joined: Alive, failed: Failed, left: Left}[k]
			if all := c.Members(); len(all) != 1 || all[0].ID != m.ID || all[0].Liveness != want {
				t.Errorf("start %d, %v: %+v", i, want, all)
			}
		}
	}
	if all := c.view.members(); len(all) != 3 {
		t.Errorf("the view has %d members, want 3", len(all))
	}
}

// TestNewMemberAtSameAddress restarts a server before gossip has detected its failure.
func TestNewMemberAtSameAddress(t *testing.T) {
	v := newView()
	now := time.Now()
	v.apply(now, event{joined, Member{ID: "old", Gossip: "1:1", Boot: now}}, event{joined, Member{ID: "other", Gossip: "1:2", Boot: now}})
	v.apply(now, event{joined, Member{ID: "new", Gossip: "1:1", Boot: now.Add(time.Second)}})
	for id, want := range map[string]Liveness{"old": Failed, "other": Alive, "new": Alive} {
		if m, _ := v.member(id); m.Liveness != want {
			t.Errorf("%s is %v", id, m.Liveness)
		}
	}
}

func TestSuperseded(t *testing.T) {
	now := time.Now()
	old := Member{ID: "a", Name: "n", Gossip: "1:1", Liveness: Failed, Boot: now, Since: now}
	for name, tt := range map[string]struct {
		other Member
		want  bool
	}{
		"same address":       {Member{ID: "b", Name: "m", Gossip: "1:1", Boot: now.Add(1)}, true},
		"same name":          {Member{ID: "b", Name: "n", Gossip: "1:2", Boot: now.Add(1)}, true},
		"neither":            {Member{ID: "b", Name: "m", Gossip: "1:2", Boot: now.Add(1)}, false},
		"older":              {Member{ID: "b", Name: "n", Gossip: "1:1", Boot: now.Add(-1)}, false},
		"has failed as well": {Member{ID: "b", Name: "m", Gossip: "1:1", Boot: now.Add(1), Liveness: Failed}, true},
		"has left since":     {Member{ID: "b", Name: "n", Gossip: "1:2", Boot: now.Add(1), Liveness: Left, Since: now.Add(2)}, true},
		"left before, as the name was taken": {Member{ID: "b", Name: "n", Gossip: "1:2", Boot: now.Add(1), Liveness: Left,
			Since: now.Add(-1)}, false},
	} {
		if got := isSuperseded(&old, []Member{old, tt.other}); got != tt.want {
			t.Errorf("%s: %v", name, got)
		}
	}
	old.GeneratedName = true
	if isSuperseded(&old, []Member{old, {ID: "b", Name: "n", GeneratedName: true, Gossip: "1:2", Boot: now.Add(1)}}) {
		t.Error("two hosts without a configured name may be called the same")
	}
}
