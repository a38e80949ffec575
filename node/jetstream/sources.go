package jetstream

import "shoal/streams/api"

type streamSources struct{}

func (st *stream) startSources()                                                    {}
func (st *stream) stopSources()                                                     {}
func (st *stream) updateSources(old *api.StreamConfig)                              {}
func (st *stream) sourceInfos() (mirror *api.SourceInfo, sources []*api.SourceInfo) { return nil, nil }
