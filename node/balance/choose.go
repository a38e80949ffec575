package balance

import (
	"slices"
	"strings"
	"time"

	"shoal/node/clients"
)

const (
	// minAge keeps short-lived clients where they are.
	minAge = 10 * time.Second
	// minSilence is how long a silent client has neither sent nor received a message.
	minSilence = 2 * time.Second
	// pinMark in the name of a client keeps it where it is.
	pinMark = "no-balance"
	// commandPrefix begins the names of shoal's own commands, most of which do not reconnect.
	commandPrefix = "shoal "
)

// rank orders clients by the harm that a move can do.
type rank int

const (
	silent rank = iota
	busy
	unguided // cannot be given the address of its target
	immovable
)

func rankOf(c *clients.Resident, now time.Time) rank {
	switch {
	case c.Lang == "", // not a library, so it is unlikely to reconnect
		c.Indirect, c.Pending > 0, now.Sub(c.Start) < minAge,
		strings.Contains(c.Name, pinMark), strings.HasPrefix(c.Name, commandPrefix):
		return immovable
	case !c.AcceptsInfo:
		return unguided
	case now.Sub(c.LastActivity) < minSilence:
		return busy
	}
	return silent
}

// isJavaScript reports whether a client uses a JavaScript library. These first retry the server that they have
// lost. They can only be refused before INFO, when nothing but their address is known.
func isJavaScript(t clients.Traits) bool {
	return t.Lang == "nats.js" || t.Lang == "nats.ws" || t.Lang == "nats.deno"
}

// nextGroup returns the clients of the best rank, in their order. They either all use JavaScript or none does,
// because another client from the same address could use up a refusal.
func nextGroup(movable []clients.Resident, now time.Time) []clients.Resident {
	best, script := immovable, false
	for i := range movable {
		if r := rankOf(&movable[i], now); r < best {
			best, script = r, isJavaScript(movable[i].Traits)
		}
	}
	return slices.DeleteFunc(movable, func(c clients.Resident) bool {
		return rankOf(&c, now) != best || isJavaScript(c.Traits) != script
	})
}

// chooser assigns clients to targets.
type chooser struct {
	intN func(int) int
	// hashDebt is the time that the targets still spend on the password hashes of moved clients.
	hashDebt time.Duration
	// hashed holds the pairs of target and user whose hash is cached by now.
	hashed map[[2]string]bool
}

// choose returns the moves of one round, at most quota. ok is false if no client has a target.
func (ch *chooser) choose(movable []clients.Resident, all servers, quota int, now time.Time) (moves []*move, ok bool) {
	mean := all.loads().mean()
	tcp, web := make([]int, len(all)), make([]int, len(all)) // the weights of the targets
	slots, senders := 0, 0
	for i, s := range all {
		lack := s.load().lack(mean)
		if len(s.urls) > 0 {
			tcp[i] = lack
		}
		if len(s.webURLs) > 0 {
			web[i] = lack
		}
		if lack == 0 {
			senders++
		} else if slots == 0 || s.HashSlots < slots {
			slots = s.HashSlots
		}
	}
	hasTCP, hasWeb := slices.Max(tcp) > 0, slices.Max(web) > 0
	movable = slices.DeleteFunc(movable, func(c clients.Resident) bool { return c.WebSocket && !hasWeb || !c.WebSocket && !hasTCP })

	// All senders together use half of the hashes that the smallest target can compute.
	budget := roundInterval * time.Duration(max(1, slots)) / time.Duration(2*max(1, senders))
	ch.hashDebt = max(0, ch.hashDebt-budget)
	for _, c := range nextGroup(movable, now) {
		if len(moves) == quota || ch.hashDebt >= budget {
			break
		}
		weights := tcp
		if c.WebSocket {
			weights = web
		}
		i := draw(weights, ch.intN)
		if i < 0 {
			break
		}
		tcp[i], web[i] = max(0, tcp[i]-1), max(0, web[i]-1)
		if login := [2]string{all[i].id, c.User}; c.HashTime > 0 && !ch.hashed[login] {
			if ch.hashed == nil {
				ch.hashed = make(map[[2]string]bool)
			}
			ch.hashed[login] = true
			ch.hashDebt += c.HashTime
		}
		m := &move{id: c.ID, traits: c.Traits, key: keyOf(c.Traits), urls: all[i].urls, began: now}
		if c.WebSocket {
			m.urls = all[i].webURLs
		}
		moves = append(moves, m)
	}
	return moves, len(movable) > 0
}
