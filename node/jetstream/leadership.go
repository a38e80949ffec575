package jetstream

import (
	"context"
	"errors"
	"sync"
	"time"

	"shoal/node/jetstream/consumer"
	"shoal/streams"
	"shoal/streams/catalog"
)

// handOverTimeout limits each step of a planned change of leader that a peer or the disk can delay.
const handOverTimeout = time.Second

// leadership decides which streams the node may serve.
type leadership struct {
	mu       sync.Mutex // guards the rest; held while streams start, but never during a wait for a peer or the disk
	accounts map[string]*account
	quiesced map[*streams.Stream]int // counts the calls of quiesce that have not resumed
	unserved map[string]bool         // the accounts that the log has reported as missing
}

func (l *leadership) init() {
	l.accounts, l.quiesced = make(map[string]*account), make(map[*streams.Stream]int)
	l.unserved = make(map[string]bool)
}

func (l *leadership) with(f func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f()
}

func (c *clustered) startAccount(a *account) {
	c.leadership.with(func() { c.leadership.accounts[a.name] = a })
	a.intake.subscribeAPI()
	for _, record := range c.cluster.List(a.name) {
		c.changes.add(a.name, record.Config.Name)
	}
}

func (c *clustered) stopAccount(a *account) {
	c.leadership.with(func() { delete(c.leadership.accounts, a.name) })
	for _, st := range a.streamList() {
		st.withdraw()
	}
	ctx, cancel := context.WithTimeout(c.finishing, routeTimeout)
	defer cancel()
	c.mesh.RoundTrip(ctx, a.name, "") // takes the publishes that are on their way
	a.intake.close()
	for _, st := range a.streamList() {
		if st.shut(); st.isReplicated() {
			st.schedule(func() { st.stop(consumer.LeaderChange) })
		}
	}
	a.outbound.stop()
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
		if a == nil || l.quiesced[handle] > 0 {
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
		if a := l.accounts[handle.Account()]; a != nil && l.quiesced[handle] == 0 && c.ledHandle(a.name, handle.Name()) == handle {
			st := &stream{Stream: handle, account: a, loaded: make(chan struct{}), since: time.Now()}
			a.setStream(st)
			st.listen(st.visibleSubjects())
			list = append(list, st)
		}
	}
	for _, st := range list {
		st.schedule(func() {
			c.refresh(st)
			st.open()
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
	st.stopListening()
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
func (c *clustered) quiesce(ctx context.Context, handles []*streams.Stream) (resume func()) {
	l := &c.leadership
	var served []*stream
	l.with(func() {
		for _, handle := range handles {
			l.quiesced[handle]++
			if a := l.accounts[handle.Account()]; a != nil {
				if st := a.stream(handle.Name()); st != nil && st.Stream == handle {
					served = append(served, st)
				}
			}
		}
	})
	if len(served) > 0 {
		c.handOver(ctx, served)
	}
	return sync.OnceFunc(func() {
		l.with(func() {
			for _, handle := range handles {
				if l.quiesced[handle]--; l.quiesced[handle] == 0 {
					delete(l.quiesced, handle)
				}
				c.changes.add(handle.Account(), handle.Name())
			}
		})
	})
}

// handOver stops the consumers first. Their messages wait for the next leader, while publishes get status 503.
func (c *clustered) handOver(ctx context.Context, served []*stream) {
	step := func(f func(context.Context)) {
		ctx, cancel := context.WithTimeout(ctx, handOverTimeout)
		defer cancel()
		f(ctx)
	}
	step(func(ctx context.Context) {
		awaitEach(ctx, served, func(st *stream, done func()) {
			st.shut()
			st.schedule(func() {
				st.storeConsumers() // if that fails, clients create their memory consumers again
				st.stop(consumer.LeaderChange)
				done()
			})
		})
	})
	for _, st := range served {
		st.withdraw()
	}
	step(func(ctx context.Context) { c.mesh.RoundTrip(ctx, "", "") })
	awaitEach(ctx, served, func(st *stream, done func()) {
		st.stopListening()
		st.schedule(func() { st.Barrier(func(streams.Result) { done() }) })
	})
	for _, st := range served {
		st.account.removeStream(st)
	}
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
