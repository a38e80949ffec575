package pubsub

// A reload can assign another account to a client that has presented no credentials. The client then moves
// there with its subscriptions while it keeps running. Clients that move together must not miss each other's
// messages, so their subscriptions are briefly in both accounts:
//
// 1. The subscriptions of all moving clients enter the new account, and are announced to the peers.
// 2. From their next batch on, the clients publish in the new account.
// 3. When all earlier batches have ended, the subscriptions leave the old account.

// move is a client that goes to another account.
type move struct {
	client *Client
	to     *account
}

// begin switches the client to the new account, starting with its next batch. The caller holds the reload
// lock exclusively.
func (m move) begin() {
	m.client.account.Load().clients.Add(-1)
	m.to.clients.Add(1)
	m.client.broker.sessions.moveClient(m.client, m.to)
}

// finishMoves waits for the running batches of the moving clients, and removes their subscriptions from the
// old accounts.
func (b *Broker) finishMoves(moves []move) {
	if len(moves) == 0 {
		return
	}
	for _, m := range moves {
		m.client.batches.wait()
	}
	b.reconfigure(func() {
		for _, m := range moves {
			for _, s := range m.client.subs.all() {
				s.endMove()
			}
		}
	})
	b.interest.Announce()
}

// beginMove adds a subscription to another account. It stays in the old one until endMove. The caller holds
// the reload lock exclusively.
func (s *subscription) beginMove(to *account) {
	x := s.copyExtras()
	x.oldAccount = s.account.Load()
	s.setExtras(x)
	s.account.Store(to) // stored second, because invalidate loads it first
	s.updateShadows()
	to.add(s)
}

// endMove removes a subscription from its old account, if it has one. The caller holds the reload lock
// exclusively.
func (s *subscription) endMove() {
	x := s.copyExtras()
	old := x.oldAccount
	if old == nil {
		return
	}
	x.oldAccount = nil
	s.setExtras(x)
	old.remove(s)
	s.updateShadows()
}
