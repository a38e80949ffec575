package jetstream

import "shoal/streams/api"

type (
	serviceConsumers struct{}
	accountConsumers struct{}
	streamConsumers  struct{}
)

func (s *Service) startConsumers() error                           { return nil }
func (s *Service) stopConsumers()                                  {}
func (a *account) startConsumers() error                           { return nil }
func (a *account) stopConsumers()                                  {}
func (st *stream) startConsumers()                                 {}
func (st *stream) stopConsumers(deleted bool)                      {}
func (st *stream) updateConsumers(old *api.StreamConfig)           {}
func (st *stream) consumerConfigs() map[string]*api.ConsumerConfig { return nil }
func (st *stream) consumerCount() int                              { return 0 }
