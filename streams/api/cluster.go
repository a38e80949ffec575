package api

import "time"

// ClusterInfo names the nodes that store a stream or consumer.
type ClusterInfo struct {
	Name        string       `json:"name,omitempty"`
	RaftGroup   string       `json:"raft_group,omitempty"`
	Leader      string       `json:"leader,omitempty"`
	LeaderSince time.Time    `json:"leader_since,omitzero"`
	Replicas    []PeerInfo   `json:"replicas,omitempty"` // without the leader
	Desired     *DesiredInfo `json:"desired,omitempty"`
}

// PeerInfo describes a replica that follows the leader.
type PeerInfo struct {
	Name    string        `json:"name"`
	Current bool          `json:"current"`
	Offline bool          `json:"offline,omitempty"`
	Active  time.Duration `json:"active"` // time since the last contact
	Lag     uint64        `json:"lag,omitempty"`
	Peer    string        `json:"peer"`
}

// DesiredInfo describes the nodes that a stream is moving to.
type DesiredInfo struct {
	Created  time.Time     `json:"created"`
	Name     string        `json:"name,omitempty"`
	Replicas []DesiredPeer `json:"replicas"`
	Origin   MoveOrigin    `json:"origin"`
}

// DesiredPeer names a node that a stream is moving to.
type DesiredPeer struct {
	Name string `json:"name"`
	Peer string `json:"peer"`
}

// MoveOrigin holds the settings that a stream had before it began to move.
type MoveOrigin struct {
	Replicas  int        `json:"replicas"`
	Placement *Placement `json:"placement,omitempty"`
}
