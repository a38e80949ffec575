package balance

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

// Plan estimates what balancing does to a cluster.
type Plan struct {
	// Servers lists the live members by name.
	Servers []Share `json:"servers"`
	// Moves is the number of clients that move.
	Moves int `json:"moves"`
	// Stuck is the number of further clients that should move, but cannot.
	Stuck int `json:"stuck"`
	// DryRun is set if nothing was started.
	DryRun bool `json:"dry_run"`
}

// Share is the part of one server in a [Plan].
type Share struct {
	ID   string `json:"id"`
	Name string `json:"name"`
	// Clients is the number of its clients now, of which Movable may be moved. After is the planned number.
	Clients int `json:"clients"`
	Movable int `json:"movable"`
	After   int `json:"after"`
	// Excluded says why the server takes no part, and is empty if it does.
	Excluded string `json:"excluded,omitempty"`
}

// String sums up the plan in one line.
func (p Plan) String() string {
	moves := fmt.Sprintf("about %d clients", p.Moves)
	if p.Moves == 1 {
		moves = "1 client"
	}
	switch {
	case p.Moves > 0 && p.DryRun:
		return "Would move " + moves
	case p.Moves > 0:
		return "Moving " + moves + ", a few each second"
	case p.Stuck > 0:
		return "The clients are spread unevenly, but none of the excess can be moved now"
	case len(slices.DeleteFunc(slices.Clone(p.Servers), func(s Share) bool { return s.Excluded != "" })) < 2:
		return "Nothing to move: fewer than two servers take part"
	}
	return "Nothing to move: the clients are spread as evenly as they can be"
}

// Cluster orders all servers to balance now, even if the skew is small and no member has come. It returns when
// they have the order. With dryRun it only returns the plan.
func (b *Balancer) Cluster(ctx context.Context, dryRun bool) (Plan, error) {
	if b.node.Membership() == nil {
		return Plan{}, errors.New("balancing needs gossip, but this server was started without --cluster, or with --no_gossip")
	}
	all, err := b.survey(ctx, statusQuery{Movable: true})
	if err != nil {
		return Plan{}, fmt.Errorf("no client is moved now: %w", err)
	}
	p := planFor(all)
	if p.DryRun = dryRun; dryRun || p.Moves == 0 {
		return p, nil
	}
	return p, all.included().each(func(_ int, s *server) error {
		if err := b.node.Ask(ctx, s.id, orderRequest, nil, nil); err != nil {
			return fmt.Errorf("%s did not take the order: %w", s.name, err)
		}
		return nil
	})
}

func (b *Balancer) answerOrder(_ context.Context, from string, _ json.RawMessage) (any, error) {
	b.log.Info("Asked to balance", "by", from)
	b.memory.order(time.Now())
	return nil, nil
}

// planFor applies the rule to the counts, as if every client went to its target.
func planFor(all servers) (p Plan) {
	included := all.included()
	after := included.loads()
	// The steps bound the work for any counts that a peer may report.
	step := 1 + int(after.mean())/1000
	for last := -1; p.Moves > last; {
		last, p.Stuck = p.Moves, 0
		for i := range included {
			surplus := after.surplus(after[i].clients)
			to, lack := after.emptiest()
			n := max(0, min(step, surplus, lack, included[i].Movable))
			included[i].Movable -= n
			after[i].clients -= n
			after[to] = load{after[to].clients + n, after[to].free - n}
			p.Moves, p.Stuck = p.Moves+n, p.Stuck+surplus
		}
	}
	for _, s := range all {
		share := Share{ID: s.id, Name: s.name, Clients: s.Clients, After: s.Clients, Excluded: s.Excluded}
		if s.Excluded == "" {
			share.Movable, share.After, after = s.Movable, after[0].clients, after[1:]
		}
		p.Servers = append(p.Servers, share)
	}
	slices.SortStableFunc(p.Servers, func(a, b Share) int { return strings.Compare(a.Name, b.Name) })
	return p
}
