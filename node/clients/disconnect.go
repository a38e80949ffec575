package clients

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"shoal/node/transport"
)

// Disconnect ends the connection of a client. It fails if there is no client with that ID.
func (s *Server) Disconnect(id uint64) error {
	c, err := s.client(id)
	if err == nil {
		c.End(&transport.Ending{Reason: transport.ReasonKicked})
	}
	return err
}

// SendAway asks one client to connect to another server, with the INFO of lame duck mode. It fails if there
// is no client with that ID, or if the client does not accept INFO updates.
func (s *Server) SendAway(id uint64) error {
	c, err := s.client(id)
	if err != nil {
		return err
	}
	if !c.acceptsInfo.Load() {
		return fmt.Errorf("client %d does not accept INFO updates", id)
	}
	info := s.infoFor(c, s.advertiser.get(c.web != nil), true)
	info.LameDuck = true
	c.SendLine(info.Append(nil))
	return nil
}

func (s *Server) client(id uint64) (*client, error) {
	if c := s.clients.get(id); c != nil {
		return c, nil
	}
	return nil, fmt.Errorf("there is no client %d", id)
}

// maxDisconnectStep is the longest pause of DisconnectAll. A few clients need not be spread over the whole duration.
const maxDisconnectStep = time.Second

// DisconnectAll waits for the grace period, and then ends the clients one by one in random order. It takes at most
// duration and replyWait. When ctx ends, it returns and leaves the remaining clients connected.
func (s *Server) DisconnectAll(ctx context.Context, grace, duration time.Duration) {
	if s.clients.count() > 0 {
		s.pause(ctx, grace)
	}
	all := s.clients.all()
	if len(all) == 0 {
		return
	}
	rand.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	s.log.Info("Closing existing clients")
	var ending sync.WaitGroup
	defer ending.Wait()
	end := time.Now().Add(duration - grace)
	for i, c := range all {
		if i > 0 {
			// Clients that leave by themselves do not lengthen the steps.
			step := min(max(time.Until(end), 0)/time.Duration(len(all)-i), maxDisconnectStep)
			s.pause(ctx, step/2+rand.N(step/2+1))
		}
		if ctx.Err() != nil {
			return
		}
		if c.Cork(true) {
			ending.Go(func() { s.endCorked(ctx, c) })
		} else {
			c.End(shutdown)
		}
	}
}

// replyWait is how long DisconnectAll collects the replies to a client's requests.
const replyWait = 50 * time.Millisecond

// endCorked sends a client its last replies in one packet with the end of the connection. A client that makes one
// request after another then sends the next to another server. Otherwise it would always lose a reply, and wait for
// its timeout.
func (s *Server) endCorked(ctx context.Context, c *client) {
	s.pause(ctx, replyWait)
	if !c.End(shutdown) {
		c.Cork(false)
	}
}

// pause waits for d, or until ctx ends or the last client of a stopping server has left.
func (s *Server) pause(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	case <-s.clients.empty:
	}
}
