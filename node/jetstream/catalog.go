package jetstream

import (
	"cmp"
	"sync"
	"time"

	"shoal/streams"
	"shoal/streams/api"
)

// A single node holds two locks, in this order, from the check of a configuration until the engine has it. They are separate
// because comparing many subjects takes long, and must not delay other accounts.
type (
	subjectLock struct{ sync.Mutex } // guards the names and subjects of an account's streams
	spaceLock   struct{ sync.Mutex } // guards the reservations of all accounts
)

// prepareStream sets the defaults of a configuration and validates it.
func (a *account) prepareStream(config *api.StreamConfig, pedantic bool) *api.Error {
	if err := config.Prepare(a.configLimits(), pedantic); err != nil {
		return err
	}
	return config.PrepareOrigins(func(name string) *api.StreamConfig { return a.service.mode.config(a, name) }, pedantic)
}

// addStream stores a stream with a prepared configuration. A zero created means now. Clients do not see the stream
// until start.
func (a *account) addStream(config *api.StreamConfig, created time.Time) (*stream, *api.Error) {
	s := a.service
	a.subjects.Lock()
	defer a.subjects.Unlock()
	overlap := a.checkSubjects(config)
	s.space.Lock()
	defer s.space.Unlock()
	if s.engine.Stream(a.name, config.Name) != nil {
		return nil, api.CodeStreamNameInUse.Err()
	}
	if limit := a.limits().MaxStreams; limit > 0 && s.engine.Usage(a.name).Streams >= limit {
		return nil, api.CodeMaxStreams.Err()
	}
	if err := cmp.Or(a.checkSpace(config.Storage, max(config.MaxBytes, 1)), overlap); err != nil {
		return nil, err
	}
	result := streams.Wait(func(done func(streams.Result)) { s.engine.CreateStream(a.name, config, created, done) })
	if result.Err != nil {
		return nil, result.Err
	}
	return &stream{Stream: result.Stream, account: a}, nil
}

func (single) storeConfig(st *stream, config *api.StreamConfig) *api.Error {
	a := st.account
	a.subjects.Lock()
	defer a.subjects.Unlock()
	overlap := a.checkSubjects(config)
	a.service.space.Lock()
	defer a.service.space.Unlock()
	if err := cmp.Or(a.checkSpace(config.Storage, config.MaxBytes-max(st.Config().MaxBytes, 0)), overlap); err != nil {
		return err
	}
	if result := streams.Wait(func(done func(streams.Result)) { st.Update(config, done) }); result.Err != nil {
		return result.Err
	}
	st.listen(config.Subjects)
	return nil
}

// checkSpace returns an error unless the account and the server can reserve size more bytes.
func (a *account) checkSpace(storage api.Storage, size int64) *api.Error {
	exceeds := func(reserved uint64, limit int64) bool { return size > 0 && limit >= 0 && size > limit-int64(reserved) }
	own, all := a.service.engine.Usage(a.name), a.service.engine.Usage("")
	limits, server := a.limits(), a.service.Options()
	switch {
	case storage == api.StorageMemory && (exceeds(own.ReservedMemory, limits.MaxMemory) || exceeds(all.ReservedMemory, server.MaxMemory)):
		return api.CodeInsufficientMemory.Err()
	case storage == api.StorageFile && (exceeds(own.ReservedStorage, limits.MaxStorage) || exceeds(all.ReservedStorage, server.MaxStorage)):
		return api.CodeInsufficientStorage.Err()
	}
	return nil
}

// checkSubjects returns an error if another stream takes one of the subjects, even a stream that has not started.
func (a *account) checkSubjects(config *api.StreamConfig) *api.Error {
	for _, other := range a.service.engine.Streams(a.name) {
		if other.Name() != config.Name && api.Overlap(config.Subjects, other.Config().Subjects...) {
			return api.CodeSubjectsOverlap.Err()
		}
	}
	return nil
}
