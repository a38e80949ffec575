package pubsub

// A client that has proved nothing can be somebody in another account after a reload. It moves there while it works,
// with its subscriptions. Others move as well, and none of them is to miss a message of another. So for a moment the
// subscriptions are in both accounts:
//
//  1. The subscriptions of all who move come into the new account, and the peers are told.
//  2. From their next batch on, those clients publish there.
//  3. When the last batch has ended that began before, the subscriptions leave the old account.

// move is a client that goes to another account.
type move struct {
	client *Client
	to     *account
}

// begin has the client publish in the new account from its next batch on. The caller holds changing of the accounts
// for writing.
func (m move) begin() {
	m.client.home.Load().clients.Add(-1)
	m.to.clients.Add(1)
	m.client.broker.sessions.moves(m.client, m.to)
}

// finishMoves returns when nothing is left in the old accounts of clients that have begun to move.
func (b *Broker) finishMoves(moves []move) {
	if len(moves) == 0 {
		return
	}
	for _, m := range moves {
		m.client.batches.wait()
	}
	changing := &b.accounts.changing
	changing.Lock()
	for _, m := range moves {
		for _, s := range m.client.subs.all() {
			s.leave()
		}
	}
	changing.Unlock()
	b.interest.announce(b.Engine)
}

// join has a subscription be in another account, and in its old one as well until it is told to leave. The caller
// holds changing of the accounts for writing.
func (s *subscription) join(to *account) {
	x := s.particulars()
	x.former = s.account.Load()
	s.specialize(x)
	s.account.Store(to) // afterwards, for invalidate looks at it first
	s.reshadow()
	to.put(s)
}

// leave takes a subscription out of its old account, if it is still there. The caller holds changing of the accounts
// for writing.
func (s *subscription) leave() {
	x := s.particulars()
	former := x.former
	if former == nil {
		return
	}
	x.former = nil
	s.specialize(x)
	former.remove(s)
	s.reshadow()
}
