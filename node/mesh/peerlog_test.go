package mesh

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"shoal/membership"
	"shoal/node/transport"
	"shoal/wire/wiretest"
)

// TestPeerLog checks the log lines for a sequence of route and gossip states.
func TestPeerLog(t *testing.T) {
	t.Parallel()
	m := startLone(t)
	p := joinRoute(t, m, "X")
	r := m.routes.registered()[0]
	there, gone := map[string]*route{r.peer().ID: r}, map[string]*route{}
	began := time.Now()
	member := func(l membership.Liveness, since time.Duration) map[string]*membership.Member {
		return map[string]*membership.Member{r.peer().ID: {ID: r.peer().ID, Liveness: l, Since: began.Add(since)}}
	}
	name, at := r.State().Peer.Label, r.hostport()
	input := transport.Sender{From: &r.Conn}
	var l peerLog
	l.init(m)
	for _, step := range []struct {
		name    string
		after   time.Duration
		routes  map[string]*route
		members map[string]*membership.Member
		want    string
	}{
		{"a route", 0, there, nil, "Connected to server " + name + " (" + at + ")"},
		{"nothing new", time.Second, there, nil, ""},
		{"gossip suspects it", 2 * time.Second, there, member(membership.Suspect, 2*time.Second), ""},
		{"for a while", 4 * time.Second, there, member(membership.Suspect, 2*time.Second), "Server " + name + " does not answer (" + at + ")"},
		{"still", 5 * time.Second, gone, member(membership.Suspect, 2*time.Second), ""},
		{"gossip gives it up", 6 * time.Second, gone, member(membership.Failed, 6*time.Second), "Server " + name + " has stopped or failed (" + at + "), no answer for 4.0 s"},
		{"it is forgotten", time.Hour, gone, nil, ""},
		{"it is there again", time.Hour + 2*time.Second, there, member(membership.Alive, time.Hour), "Server " + name + " is back after 1h0m"},
		{"its route is lost", 2 * time.Hour, gone, member(membership.Alive, time.Hour), ""},
		{"gossip has its goodbye", 2 * time.Hour, gone, member(membership.Left, 2*time.Hour), "Server " + name + " has left"},
		{"that is forgotten", 4 * time.Hour, gone, nil, ""},
		{"it is there again, without gossip", 5 * time.Hour, there, nil, "Server " + name + " is back after 3h0m"},
		{"the route is lost", 6 * time.Hour, gone, nil, ""},
		{"and does not come back", 6*time.Hour + 7*time.Second, gone, nil, "Server " + name + " has stopped or failed (" + at + "), no answer for 7.0 s"},
	} {
		input.Stamp(began.UnixNano())
		if step.want != "" && strings.Contains(step.want, "back") {
			input.Stamp(began.Add(step.after).UnixNano())
		}
		var texts []string
		for _, line := range *l.compare(step.routes, step.members, began.Add(step.after)) {
			texts = append(texts, line.text)
		}
		if got := strings.Join(texts, "\n"); got != step.want {
			t.Errorf("%s: got %q, want %q", step.name, got, step.want)
		}
	}
	r.Ping(time.Now())
	p.Want("PING\r\n")
	if r.silentSince(time.Time{}, nil).IsZero() {
		t.Error("a route with an unanswered PING is not silent")
	}
	p.Send("PONG\r\n")
	p.Sync()
	if since := r.silentSince(time.Time{}, nil); !since.IsZero() {
		t.Errorf("the peer has answered, and is silent since %v", since)
	}
}

// TestPeerRestart checks the log line for a restart after each kind of exit.
func TestPeerRestart(t *testing.T) {
	t.Parallel()
	m := startLone(t)
	joinRoute(t, m, "X")
	r := m.routes.registered()[0]
	name := r.State().Peer.Label
	began := time.Now()
	for _, tt := range []struct {
		old  knownPeer
		want string
	}{
		{knownPeer{leaving: true}, "INFO Server " + name + " was restarted, after 0.7 s"},
		{knownPeer{logged: peerLeft}, "INFO Server " + name + " was restarted, after 0.7 s"},
		{knownPeer{}, "WARN Server " + name + " has crashed and was started again, after 0.7 s"},
		{knownPeer{logged: peerSilent}, "WARN Server " + name + " has crashed and was started again, after 0.7 s"},
		{knownPeer{logged: peerFailed}, "INFO Server " + name + " is back after 0.7 s"},
		{knownPeer{foreign: true}, "INFO Server " + name + " is back after 0.7 s"},
	} {
		var l peerLog
		l.init(m)
		tt.old.name, tt.old.lost = name, began
		l.known["old"] = &tt.old
		news := *l.compare(map[string]*route{r.peer().ID: r}, nil, began.Add(700*time.Millisecond))
		if len(news) != 1 || news[0].level.String()+" "+news[0].text != tt.want || len(l.known) != 1 {
			t.Errorf("got %+v, want %s", news, tt.want)
		}
	}
}

// TestManyPeersShareALine logs the same event for a few peers and for many.
func TestManyPeersShareALine(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct{ servers, lines int }{{maxPeerLines, maxPeerLines}, {50, 1}} {
		var news peerEvents
		for i := range tt.servers {
			news.changed(&knownPeer{name: fmt.Sprintf("n%02d", i)}, peerLeft, time.Second)
		}
		news.changed(&knownPeer{name: "x"}, peerFailed, time.Second)
		var log wiretest.Log
		news.log(slog.New(slog.NewTextHandler(&log, nil)))
		if got := log.String(); strings.Count(got, "\n") != tt.lines+1 || !strings.Contains(got, "n01") || !strings.Contains(got, "Server x has failed") {
			t.Errorf("%d servers: got\n%s", tt.servers, got)
		}
	}
}

// TestPeersThatFailTogether checks that simultaneous failures are logged together, even if gossip detects
// them at different times.
func TestPeersThatFailTogether(t *testing.T) {
	t.Parallel()
	var l peerLog
	l.init(nil)
	began := time.Now()
	members := make(map[string]*membership.Member)
	for i, id := range []string{"a", "b", "c", "d"} {
		l.known[id] = &knownPeer{name: id}
		l.markDisconnected(id, began.Add(time.Duration(i)*time.Millisecond))
		members[id] = &membership.Member{ID: id, Liveness: membership.Failed, Since: began.Add(time.Duration(i) * 300 * time.Millisecond)}
	}
	for _, step := range []struct {
		after time.Duration
		lines int
	}{{time.Second, 0}, {failedAfter, 4}, {2 * failedAfter, 0}} {
		if news := l.compare(nil, members, began.Add(step.after)); len(*news) != step.lines {
			t.Errorf("after %v: %+v", step.after, *news)
		}
	}
}

// TestPeerReportsStale checks the log when a peer closes the route because this server did not respond.
func TestPeerReportsStale(t *testing.T) {
	t.Parallel()
	var log wiretest.Log
	m := startNode(t, Options{Logger: slog.New(slog.NewTextHandler(&log, nil)),
		Cluster: ClusterOptions{Host: "127.0.0.1", Port: transport.RandomPort, NoGossip: true, Name: "C"}})
	joinRoute(t, m, "X").Send("-ERR 'Stale Connection'\r\n")
	wiretest.Eventually(t, "the log says whose fault it is", func() bool {
		return strings.Contains(log.String(), `Stale Connection" error="this server has not answered the peer in time"`)
	})
}

// TestPredecessorMatch checks that a new server replaces a lost one only if the name is configured or the
// address also matches.
func TestPredecessorMatch(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		addr           string
		nameless, same bool
	}{{"10.0.0.1:6222", true, true}, {"10.0.0.2:6222", true, false}, {"10.0.0.2:6222", false, true}} {
		l := peerLog{known: map[string]*knownPeer{"X": {name: "nats:4222", addr: "10.0.0.1:6222", lost: time.Now()}}}
		if old := l.replace(&knownPeer{name: "nats:4222", addr: tt.addr}, tt.nameless); (old != nil) != tt.same {
			t.Errorf("%+v: it was %+v", tt, old)
		}
	}
}
