package jetstream

import (
	"reflect"
	"slices"
	"sync/atomic"

	"shoal/node/jetstream/mirror"
	"shoal/streams/api"
)

// streamSources holds a follower for the mirror or for each source. A change replaces the list.
type streamSources struct {
	followers atomic.Pointer[[]*mirror.Follower]
	isMirror  bool // belongs to the lane
}

func (s *streamSources) list() []*mirror.Follower {
	if list := s.followers.Load(); list != nil {
		return *list
	}
	return nil
}

// startSources starts the followers that the configuration names and that are not running.
func (st *stream) startSources() {
	a, config, running := st.account, st.Config(), st.sources.list()
	s := a.service
	host := mirror.Host{Broker: s.broker, Engine: s.engine, Client: a.out, Domain: s.options().Domain, Log: s.log}
	var list []*mirror.Follower
	for _, source := range activeOrigins(config) {
		if i := slices.IndexFunc(running, func(f *mirror.Follower) bool { return reflect.DeepEqual(f.Source(), source) }); i >= 0 {
			list = append(list, running[i])
		} else {
			list = append(list, mirror.Start(host, st.Stream, source))
		}
	}
	st.sources.followers.Store(&list)
	a.setCopying(st, len(list) > 0)
}

func activeOrigins(config *api.StreamConfig) []*api.Source {
	if config.Sealed {
		return nil
	}
	return config.Origins()
}

// updateSources applies a new configuration. The stream keeps its position in a removed source, so adding the
// source again repeats no message.
func (st *stream) updateSources() {
	config := st.Config()
	wanted := make(map[string]*api.Source)
	if st.sources.isMirror == (config.Mirror != nil) {
		for _, source := range activeOrigins(config) {
			wanted[mirror.Key(source)] = source
		}
	}
	var kept []*mirror.Follower
	for _, f := range st.sources.list() {
		switch source := wanted[mirror.Key(f.Source())]; {
		case source == nil:
			f.Remove()
		case reflect.DeepEqual(source, f.Source()):
			kept = append(kept, f)
		default:
			f.Stop()
		}
	}
	st.sources.followers.Store(&kept)
	st.sources.isMirror = config.Mirror != nil
	if !st.isShut.Load() {
		st.startSources()
	}
}

func (st *stream) stopSources(deleted bool) {
	st.account.setCopying(st, false)
	for _, f := range st.sources.list() {
		if f.Stop(); deleted {
			f.Remove()
		}
	}
}

// reconnectFollowers tells the streams that copy from the named ones that those were created or deleted. They
// would otherwise find out only after a timeout.
func (a *account) reconnectFollowers(names ...string) {
	for _, other := range a.copyingStreams() {
		for _, f := range other.sources.list() {
			if source := f.Source(); slices.Contains(names, source.Name) && source.External == nil {
				f.Reconnect()
			}
		}
	}
}

func (st *stream) sourceInfos() (_ *api.SourceInfo, sources []*api.SourceInfo) {
	for _, f := range st.sources.list() {
		sources = append(sources, f.Info())
	}
	if st.Config().Mirror != nil && len(sources) > 0 {
		return sources[0], nil
	}
	return nil, sources
}

// checkIdentity refuses a consumer for a source whose position refers to an earlier stream with the same name.
// It adds the stream's identity to the response if the request has that header, even an empty one.
func (r *request) checkIdentity(st *stream) *api.Error {
	for name, expected := range api.Headers(r.header) {
		if string(name) != mirror.HeaderIdentity {
			continue
		}
		identity := mirror.Identity(st.Stream)
		if len(expected) > 0 && string(expected) != identity {
			return api.CodeStreamIdentityMismatch.Err(identity)
		}
		r.responseHeader = api.AppendHeader(nil, name, identity)
	}
	return nil
}

// alternates lists the stream and its mirrors. It returns nil without mirrors, and outside of a cluster.
func (st *stream) alternates() []api.Alternate {
	s := st.account.service
	own := api.Alternate{Name: st.Name(), Domain: s.options().Domain, Cluster: s.host.ClusterName()}
	if own.Cluster == "" {
		return nil
	}
	list := []api.Alternate{own}
	for _, other := range s.mode.mirrors(st.account, own.Name) {
		if other.Mirror.External == nil {
			list = append(list, api.Alternate{Name: other.Name, Domain: own.Domain, Cluster: own.Cluster})
		}
	}
	if len(list) == 1 {
		return nil
	}
	return list
}
