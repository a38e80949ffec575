package jetstream

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"shoal/node/jetstream/consumer"
	"shoal/streams"
	"shoal/streams/catalog"
	"shoal/streams/cluster"
)

// handOverTimeout limits each step of a planned change of leader that a peer or the disk can delay.
const handOverTimeout = time.Second

// leadership decides which streams the node may serve.
type leadership struct {
	mu         sync.Mutex // guards the rest; held while streams start, but never during a wait for a peer or the disk
	accounts   map[string]*account
	quiesced   map[catalog.Name]int // counts the calls of quiesce that have not resumed
	unserved   map[string]bool      // the accounts that the log has reported as missing
	standBys   map[catalog.Name]*standBy
	isYielding bool // an upgrade is near, so a replicated stream starts only if its publishes are held here
}

func (l *leadership) init() {
	l.accounts, l.quiesced = make(map[string]*account), make(map[catalog.Name]int)
	l.unserved, l.standBys = make(map[string]bool), make(map[catalog.Name]*standBy)
}

func (l *leadership) with(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f()
}

func (c *clustered) startAccount(a *account) {
	c.leadership.with(func() { c.leadership.accounts[a.name] = a })
	a.listenToAPI()
	for _, record := range c.cluster.List(a.name) {
		c.changes.add(a.name, record.Config.Name)
	}
}

func (c *clustered) suspendAccount(a *account) {
	c.leadership.with(func() { delete(c.leadership.accounts, a.name) })
}

func (c *clustered) stopAccount(a *account) {
	c.suspendAccount(a)
	for _, st := range a.streamList() {
		st.listener().Withdraw()
	}
	ctx, cancel := context.WithTimeout(c.finishing, routeTimeout)
	defer cancel()
	if a.api != nil { // otherwise the routes belong to a new process
		c.mesh.RoundTrip(ctx, a.name, "") // takes the publishes that are on their way
	}
	a.intake.Close()
	for _, st := range a.streamList() {
		if st.shut(); st.isReplicated() {
			st.schedule(func() { st.stop(consumer.LeaderChange) })
		}
	}
	a.outbound.stop()
}

func nameOf(s *streams.Stream) catalog.Name {
	return catalog.Name{Account: s.Account(), Stream: s.Name()}
}

// ledHandle returns the handle of a stream if this node is its leader, or else nil.
func (c *clustered) ledHandle(account, name string) *streams.Stream {
	if handle := c.cluster.Stream(account, name); handle != nil && handle.IsLeader() {
		return handle
	}
	return nil
}

// compareHandles updates or releases the named streams. It returns those that the node leads and does not serve.
func (c *clustered) compareHandles(names map[catalog.Name]bool) (gained []*streams.Stream) {
	l := &c.leadership
	l.mu.Lock()
	defer l.mu.Unlock()
	for name := range names {
		a, handle := l.accounts[name.Account], c.ledHandle(name.Account, name.Stream)
		if a == nil && handle != nil && !l.unserved[name.Account] {
			if _, ok := c.options().accountLimits(c.host.Accounts())[name.Account]; !ok {
				l.unserved[name.Account] = true
				c.log.Warn(unservedText(name.Account))
			}
		}
		if a == nil || l.quiesced[name] > 0 {
			continue
		}
		if st := a.stream(name.Stream); st != nil && st.Stream == handle {
			st.listen(st.visibleSubjects())
			st.schedule(func() { c.refresh(st) })
			continue
		} else if st != nil {
			c.release(st)
		}
		if handle != nil {
			gained = append(gained, handle)
		}
	}
	return gained
}

// lead begins to serve streams. All of them take publishes before the first one loads its consumers.
func (c *clustered) lead(handles []*streams.Stream) {
	l := &c.leadership
	l.mu.Lock()
	defer l.mu.Unlock()
	var list []*stream
	for _, handle := range handles {
		if a := l.accounts[handle.Account()]; a != nil && l.quiesced[nameOf(handle)] == 0 && c.ledHandle(a.name, handle.Name()) == handle && c.endStandBy(a, handle) {
			st := &stream{Stream: handle, account: a, loaded: make(chan struct{}), since: time.Now()}
			st.attach()
			a.setStream(st)
			st.listen(st.visibleSubjects())
			list = append(list, st)
		}
	}
	for _, st := range list {
		st.schedule(func() {
			c.refresh(st)
			st.open()
			st.resumeConsumers()
			close(st.loaded)
			c.adviseElected(st)
		})
	}
}

// refresh starts the consumers and sources that are not running. It runs in the stream's lane.
func (c *clustered) refresh(st *stream) {
	switch {
	case st.isShut.Load():
	case !st.Config().IsRestoring():
		c.loading <- struct{}{}
		if !st.startConsumers() {
			c.needsRefresh.Store(st, nil) // until the damaged file is healed
		}
		<-c.loading
		st.updateSources()
	case st.isFilling.Load() || time.Since(st.since) < 2*leaderTimeout && st.State().LastSeq == 0: // the request may be on its way
		c.needsRefresh.Store(st, nil)
	default:
		c.needsRefresh.Store(st, nil) // the deletion may fail
		if c.syncCatalog() == nil && c.config(st.account, st.Name()) == nil {
			st.abandonRestore(errors.New("the node that received the archive no longer leads the stream"))
		}
	}
}

// release ends the subscriptions of a stream at once, and its consumers and sources when its lane gets to it.
func (c *clustered) release(st *stream) {
	st.shut()
	st.listener().Close()
	st.schedule(func() {
		if !c.isListed(st) && c.syncCatalog() == nil && !c.isListed(st) {
			st.stop(consumer.Deleted)
		} else {
			st.stop(consumer.LeaderChange)
		}
	})
	st.account.removeStream(st) // last, so that a successor comes later in the lane
}

// quiesce stops serving streams without losing a message or a response, until resume is called.
func (c *clustered) quiesce(ctx context.Context, handles []*streams.Stream, next cluster.Successor) (resume func()) {
	l := &c.leadership
	poll(ctx, func() (isServed bool) { // the node may have only just got the lead
		l.with(func() {
			isServed = !slices.ContainsFunc(handles, func(h *streams.Stream) bool { return l.standBys[nameOf(h)] != nil })
		})
		return isServed
	})
	var served []*stream
	l.with(func() {
		for _, handle := range handles {
			l.quiesced[nameOf(handle)]++
			if a := l.accounts[handle.Account()]; a != nil {
				if st := a.stream(handle.Name()); st != nil && st.Stream == handle {
					served = append(served, st)
				}
			}
		}
	})
	s := &succession{clustered: c, Successor: next, served: served, term: handles[0].Replica().Status().Term}
	if len(served) > 0 {
		s.begin(ctx)
	}
	return sync.OnceFunc(func() {
		if len(served) > 0 && next.Node != 0 {
			s.finish()
		}
		l.with(func() {
			for _, handle := range handles {
				if l.quiesced[nameOf(handle)]--; l.quiesced[nameOf(handle)] == 0 {
					delete(l.quiesced, nameOf(handle))
				}
				c.changes.add(handle.Account(), handle.Name())
			}
		})
	})
}

// awaitEach calls begin for all streams, and waits until all are done or ctx ends.
func awaitEach(ctx context.Context, list []*stream, begin func(st *stream, done func())) {
	finished := make(chan struct{}, len(list))
	for _, st := range list {
		begin(st, func() { finished <- struct{}{} })
	}
	for range list {
		await(ctx, finished)
	}
}
