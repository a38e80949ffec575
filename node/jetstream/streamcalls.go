package jetstream

import (
	"errors"
	"maps"
	"slices"
	"time"

	"shoal/streams"
	"shoal/streams/api"
)

// Limits of one response.
const (
	maxNames    = 1024
	maxInfos    = 256
	maxSubjects = 100_000
	maxDeleted  = 1 << 20
)

type success struct {
	Success bool `json:"success"`
}

type purged struct {
	Success bool   `json:"success,omitempty"`
	Purged  uint64 `json:"purged"`
}

type streamPage[T any] struct {
	api.Page
	Streams []T `json:"streams"`
}

// streamConfig returns the prepared configuration in the body.
func (r *request) streamConfig() (*api.StreamConfig, *api.Error) {
	var body api.StreamConfigRequest
	if err := r.decode(&body); err != nil {
		return nil, err
	}
	if body.Name != r.args[0] {
		return nil, api.CodeStreamNameMismatch.Err()
	}
	return &body.StreamConfig, r.account.prepareStream(&body.StreamConfig, body.Pedantic)
}

func createStream(r *request) (any, *api.Error) {
	config, err := r.streamConfig()
	if err != nil {
		return nil, err
	}
	if err := config.CheckCreate(); err != nil {
		return nil, err
	}
	st, _ := r.stream()
	if st == nil || !config.Equal(st.Config()) {
		if st, err = r.account.addStream(config, time.Time{}); err != nil {
			return nil, err
		}
		r.account.service.mode.start(st)
	}
	return st.created(true), nil
}

// created returns the response to STREAM.CREATE.
func (st *stream) created(isNew bool) any {
	info := st.info()
	info.Domain = ""
	return struct {
		*api.StreamInfo
		DidCreate bool `json:"did_create,omitempty"`
	}{info, isNew}
}

func updateStream(r *request) (any, *api.Error) {
	config, err := r.streamConfig()
	if err != nil {
		return nil, err
	}
	st, err := r.stream()
	if err != nil {
		return nil, err
	}
	if err := st.update(config); err != nil {
		return nil, err
	}
	return st.info(), nil
}

func deleteStream(r *request) (any, *api.Error) {
	if !r.isEmpty() {
		return nil, api.CodeRequestNotEmpty.Err()
	}
	st, err := r.stream()
	if err != nil {
		return nil, err
	}
	return success{true}, r.account.service.mode.remove(st)
}

func streamInfo(r *request) (any, *api.Error) {
	var body api.StreamInfoRequest
	if err := r.decodeOptional(&body); err != nil {
		return nil, err
	}
	st, err := r.stream()
	if err != nil {
		return nil, err
	}
	info := struct {
		api.Page
		*api.StreamInfo
	}{StreamInfo: st.infoWithLeader()}
	info.Alternates = st.alternates()
	if body.DeletedDetails {
		var err error
		if info.State.Deleted, err = st.Deleted(maxDeleted); err != nil {
			return nil, api.CodeStreamFailed.Err(err)
		}
	}
	if !api.IsPattern(body.SubjectsFilter) {
		return info, nil
	}
	if counts := st.Subjects(body.SubjectsFilter); len(counts) > 0 {
		var names []string
		names, info.Page = page(slices.Sorted(maps.Keys(counts)), body.Offset, maxSubjects)
		info.Offset = max(body.Offset, 0)
		info.State.Subjects = make(map[string]uint64, len(names))
		for _, name := range names {
			info.State.Subjects[name] = counts[name]
		}
	}
	return info, nil
}

// selectStreams returns the page of streams that the body asks for.
func selectStreams[T any](r *request, all []T, config func(T) *api.StreamConfig, limit int) ([]T, api.Page, *api.Error) {
	var body api.ListRequest
	if err := r.decodeOptional(&body); err != nil {
		return nil, api.Page{}, err
	}
	list := slices.DeleteFunc(all, func(st T) bool {
		return body.Subject != "" && !api.Overlap(config(st).Subjects, body.Subject)
	})
	list, p := page(list, body.Offset, limit)
	return list, p, nil
}

func streamNames(r *request) (any, *api.Error) {
	list, p, err := selectStreams(r, r.account.streamList(), (*stream).Config, maxNames)
	var names []string
	for _, st := range list {
		names = append(names, st.Name())
	}
	return streamPage[string]{p, names}, err
}

func listStreams(r *request) (any, *api.Error) {
	list, p, err := selectStreams(r, r.account.streamList(), (*stream).Config, maxInfos)
	infos := make([]*api.StreamInfo, len(list))
	for i, st := range list {
		infos[i] = st.listEntry()
	}
	return streamPage[*api.StreamInfo]{p, infos}, err
}

func (st *stream) listEntry() *api.StreamInfo {
	st.settle()
	info := st.info()
	info.Config = *st.Config()
	return info
}

func purgeStream(r *request) (any, *api.Error) {
	var body api.PurgeRequest
	if err := r.decodeOptional(&body); err != nil {
		return nil, err
	}
	if body.Seq > 0 && body.Keep > 0 {
		return nil, api.CodeBadRequest.Err()
	}
	st, err := r.stream()
	if err != nil {
		return nil, err
	}
	result := streams.Wait(func(done func(streams.Result)) { st.Purge(body.Filter, body.Seq, body.Keep, done) })
	if result.Err == nil {
		st.skipPurged()
	}
	return purged{true, result.Count}, result.Err
}

func deleteMessage(r *request) (any, *api.Error) {
	if r.isEmpty() {
		return nil, api.CodeBadRequest.Err()
	}
	var body api.MsgDeleteRequest
	if err := r.decode(&body); err != nil {
		return nil, err
	}
	st, err := r.stream()
	if err != nil {
		return nil, err
	}
	return success{true}, streams.Wait(func(done func(streams.Result)) { st.DeleteMsg(body.Seq, !body.NoErase, done) }).Err
}

func getMessage(r *request) (any, *api.Error) {
	var body api.MsgGetRequest
	if err := r.decode(&body); err != nil {
		return nil, err
	}
	if !body.HasSelector() || body.HasConflict() || body.Batch > 0 || body.MaxBytes > 0 {
		return nil, api.CodeBadRequest.Err()
	}
	st, notFound := r.stream()
	if notFound != nil {
		return nil, notFound
	}
	m, err := st.find(&body)
	switch {
	case err != nil && !st.isCurrent():
		return nil, api.CodeUnavailable.Err()
	case errors.Is(err, streams.ErrNoMessage):
		return nil, api.CodeNoMessage.Err()
	case err != nil:
		return nil, api.CodeStreamFailed.Err(err)
	case body.NoHeaders:
		m.Header = nil
	}
	stored := api.StoredMsg{Subject: m.Subject, Seq: m.Seq, Header: m.Header, Data: m.Payload, Time: time.Unix(0, m.Time).UTC()}
	return map[string]api.StoredMsg{"message": stored}, nil
}
