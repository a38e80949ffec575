package pubsub

import (
	"time"

	"shoal/node/pubsub/snapshot"
)

// State describes the session. Any goroutine may call it.
func (c *Session) State() SessionState {
	s := SessionState{
		State:            c.Conn.State(),
		Peer:             c.peer(),
		Headers:          c.headers.Load(),
		LastActive:       c.lastActive.Load(),
		InMsgs:           c.inMsgs.Load(),
		InBytes:          c.inBytes.Load(),
		Penalties:        Penalty(c.penalties.reasons.Load()),
		NumSubscriptions: c.subs.len(),
	}
	s.PingsOut, s.LastPing, s.AwaitsPong, s.RTT = c.liveness.State()
	return s
}

// Tracker reports how a running session changes. An upgrade thus describes most of it before the pause.
type Tracker struct {
	session  *Session
	revision uint32
	state    SessionState
	subs     []trackedSubscription
}

// trackedSubscription is a subscription with the numbers that were last reported.
type trackedSubscription struct {
	s         *subscription
	msgs, max int64
	weight    int32
}

func (s *subscription) tracked() trackedSubscription {
	return trackedSubscription{s, s.delivered.Load(), s.limit.Load(), s.weight.Load()}
}

func (t trackedSubscription) numbers() snapshot.Subscription {
	return snapshot.Subscription{SID: t.s.sid, Msgs: t.msgs, Max: t.max, Weight: t.weight}
}

// Track returns the session's only tracker. [Tracker.Stop] must follow.
func (c *Session) Track() *Tracker { return &Tracker{session: c, revision: c.revision.Load()} }

// Stop ends the tracking.
func (t *Tracker) Stop() {
	t.session.subs.stopTracking()
	if r := t.session.responses.Load(); r != nil {
		r.StopTracking()
	}
}

// Revise is called by the [Handler] after it has changed its own part of the session's state.
func (c *Session) Revise() { c.revision.Add(1) }

// IsRevised reports whether [Session.Revise] was called since Track.
func (t *Tracker) IsRevised() bool { return t.revision != t.session.revision.Load() }

// Changes returns what has changed since the last call, or false if that is nothing and always is not set. A batch
// that runs meanwhile alters the session's state at its end, so the next call catches up with it.
func (t *Tracker) Changes(always bool) (changes snapshot.Changes, changed bool) {
	c := t.session
	if changes.Session = c.State(); changes.Session == t.state && changes.Pending == 0 && !always {
		return changes, false
	}
	t.state = changes.Session
	replaced := c.subs.takeChanges()
	kept := t.subs[:0]
	for _, before := range t.subs {
		if _, ok := replaced[before.s.sid]; ok {
			changes.Ended = append(changes.Ended, before.s.sid)
			continue
		}
		now := before.s.tracked()
		if kept = append(kept, now); now != before {
			changes.Subscriptions = append(changes.Subscriptions, now.numbers())
		}
	}
	for _, s := range replaced {
		if s == nil {
			continue
		}
		now := s.tracked()
		v := now.numbers()
		if v.Subject, v.Queue, v.Leaf = s.subject, s.queue, s.leaf; c.isRoute {
			v.Account = s.account.Load().name
		}
		kept, changes.Subscriptions = append(kept, now), append(changes.Subscriptions, v)
	}
	t.subs = kept
	if r := c.responses.Load(); r != nil {
		changes.EndedResponses = r.Changes(func(reply string, left int, expires time.Time) {
			changes.Responses = append(changes.Responses, snapshot.Response{Subject: reply, Left: left, Expires: expires})
		})
	}
	return changes, true
}
