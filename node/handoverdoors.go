package node

import (
	"context"
	"errors"
	"time"

	"shoal/node/handover"
)

var errNoHandOver = errors.New("this release cannot hand connections over")

// Identity is what a node keeps in an upgrade.
type Identity struct{}

// HandOverOptions configures [Node.HandOver].
type HandOverOptions struct {
	RelayTime time.Duration
	Committed func()
}

// HandOverResult describes a handover.
type HandOverResult struct {
	Pause                    time.Duration
	Clients, Routes, Relayed int
}

// Identity returns the node's identity.
func (n *Node) Identity() Identity { return Identity{} }

// HandOver refuses to hand the node over.
func (n *Node) HandOver(context.Context, *handover.Conn, HandOverOptions) (HandOverResult, error) {
	return HandOverResult{}, errNoHandOver
}

// TakeOver refuses to take a node over.
func (n *Node) TakeOver(context.Context, *handover.Conn) error { return errNoHandOver }

// Relayed counts the connections that older processes relay.
func (n *Node) Relayed() (count int, since time.Time) { return }

// ClaimUpgrade announces an upgrade.
func (n *Node) ClaimUpgrade() (release func(), err error) { return func() {}, nil }
