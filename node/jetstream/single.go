package jetstream

import (
	"cmp"
	"context"

	"shoal/node/jetstream/consumer"
	"shoal/streams"
	"shoal/streams/api"
	"shoal/streams/cluster"
	"shoal/wire"
)

// single is the [mode] of a node without a cluster port. It serves all streams of its engine.
type single struct{ *Service }

func (single) open(o streams.Options) (*streams.Engine, error) { return streams.Open(o) }
func (s single) close() error                                  { return s.engine.Close() }
func (single) run()                                            {}

func (s single) setLimits(maxMemory, maxStorage int64, accounts map[string]api.AccountLimits) {
	s.engine.SetLimits("", maxMemory, maxStorage)
	for name, limits := range accounts {
		s.engine.SetLimits(name, limits.MaxMemory, limits.MaxStorage)
	}
}

func (s single) startAccount(a *account) {
	for _, stored := range s.engine.Streams(a.name) {
		if st := (&stream{Stream: stored, account: a}); st.Config().IsRestoring() {
			st.abandonRestore(ErrStopped)
		} else {
			s.serveStream(st)
		}
	}
	a.listenToAPI()
	for _, st := range a.streamList() {
		st.updateSources() // they make requests
	}
}

func (single) stopAccount(a *account) { a.intake.Close() }

func (single) serveStream(st *stream) {
	st.attach()
	st.startConsumers()
	st.isOpen.Store(true)
	st.account.setStream(st)
	st.listen(st.Config().Subjects)
}

func (s single) start(st *stream) {
	s.serveStream(st)
	st.account.reconnectFollowers(st.Name())
	st.updateSources()
	st.adviseAction("CREATED", "create")
}

func (single) remove(st *stream) *api.Error {
	st.listen(nil)
	if result := streams.Wait(st.Delete); result.Err != nil {
		st.listen(st.visibleSubjects())
		return result.Err
	}
	if st.listener().Close(); st.account.removeStream(st) {
		st.account.reconnectFollowers(st.Name())
		st.stop(consumer.Deleted)
	}
	return nil
}

func (s single) purge(name string) (err *api.Error) {
	for _, stored := range s.engine.Streams(name) {
		if a := s.account(name); a == nil {
			err = cmp.Or(err, streams.Wait(stored.Delete).Err)
		} else {
			err = cmp.Or(err, a.lanes.call(stored.Name(), func() *api.Error {
				if st := a.stream(stored.Name()); st != nil {
					return s.remove(st)
				}
				return nil
			}))
		}
	}
	return err
}

func (single) config(a *account, name string) *api.StreamConfig {
	if st := a.stream(name); st != nil {
		return st.Config()
	}
	return nil
}

func (single) mirrors(a *account, name string) (list []*api.StreamConfig) {
	for _, st := range a.streamList() {
		if c := st.Config(); c.Mirror != nil && c.Mirror.Name == name {
			list = append(list, c)
		}
	}
	return list
}

func (single) directStream(r *request, out *outbox) *stream {
	a := r.account
	st := a.stream(r.args[0])
	if st == nil || !st.Config().AllowDirect {
		if st = a.stream(a.directMirror(r.args[0])); st == nil {
			r.disown(out)
		}
	}
	return st
}

func (single) handle(r *request) (any, *api.Error) {
	r.target = r.account.stream(r.streamName())
	return r.call.handle(r)
}

func (single) stored(a *account) []*stream                          { return a.streamList() }
func (single) replicas(*account, string) *api.ClusterInfo           { return nil }
func (single) queue() string                                        { return "" }
func (single) forward(*account, string, messageKind, *wire.Op) bool { return false }
func (s single) systemCalls() []systemCall                          { return []systemCall{s.purgeCall()} }
func (single) awaitInterest(string)                                 {}

func (single) yield(context.Context) error    { return nil }
func (single) resume()                        {}
func (single) suspendAccount(*account)        {}
func (single) awaitStreams(*cluster.Standing) {}
