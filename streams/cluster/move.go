package cluster

import (
	"context"

	"shoal/streams"
	"shoal/streams/catalog"
)

// mover moves streams between groups.
type mover struct{}

func newMover(*Cluster) *mover { return new(mover) }

func (m *mover) reconcile(context.Context, *streams.Replica, catalog.Name) (handled bool, err error) {
	return false, nil
}

func (m *mover) names(*streams.Replica) []catalog.Name { return nil }
