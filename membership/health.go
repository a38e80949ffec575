package membership

// Health holds the gossip status and statistics of this node.
type Health struct {
	// Score is 0 while probes succeed. It rises up to 7 while this node itself seems slow. A higher score
	// makes the node slower to suspect other members.
	Score  int
	Joined bool // at least one other member is live
	// The number of members by liveness, including this one.
	Alive, Suspect, Failed, Left int
	// LastJoinError is the error of the last attempt to contact a seed, or empty if it succeeded.
	LastJoinError string
	Repairs       uint64 // number of repairs to the member list
	Stuck         bool   // serf does not respond; restart the server
	Stopped       bool   // serf has shut down unexpectedly
	// Refused counts packets and streams that were not gossip of this cluster. MembersRefused counts refusals
	// of members.
	Refused, MembersRefused uint64
	// Undecoded counts outgoing packets that this node could not decode. If it grows, suspicions go unnoticed.
	Undecoded uint64
	// StreamOnly is the number of members that get their packets over a stream because UDP does not reach
	// them. NoUDP means that there is no UDP socket, so all members do.
	StreamOnly int
	NoUDP      bool
	Encrypted  bool // gossip is encrypted
}

// Health returns the gossip status and statistics of this node.
func (c *Cluster) Health() Health {
	h := Health{
		Score: c.list.GetHealthScore(), Repairs: c.drift.Load(), Stuck: c.stuck.Load(), Stopped: c.stopped.Load(),
		Refused:        c.transport.refused.Load() + c.logAdapter.refused.Load(),
		MembersRefused: c.admission.refused.Load(), Undecoded: c.inspector.undecoded.Load(),
		StreamOnly: c.transport.tunnels.blocked(), NoUDP: c.o.Packets == nil, Encrypted: c.keyring.keys != nil,
	}
	c.joiner.mu.Lock()
	h.LastJoinError = c.joiner.lastError
	c.joiner.mu.Unlock()
	for _, m := range c.Members() {
		switch m.Liveness {
		case Alive:
			h.Alive++
		case Suspect:
			h.Suspect++
		case Failed:
			h.Failed++
		case Left:
			h.Left++
		}
		h.Joined = h.Joined || !m.Self && m.IsLive()
	}
	return h
}
