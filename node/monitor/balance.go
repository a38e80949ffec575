package monitor

import "shoal/node/balance"

// WatchBalancer adds the moves of b to the metrics. Call it before the monitor is used.
func (m *Monitor) WatchBalancer(b *balance.Balancer) { m.balancer = b }

func (s *samples) balance(b *balance.Balancer) {
	if b == nil {
		return
	}
	c := b.Counts()
	for result, n := range map[string]int{"arrived": c.Arrived, "strayed": c.Strayed, "returned": c.Returned, "missing": c.Missing} {
		s.counter("balance_moves_total", "Clients that this node has moved to balance the cluster.", float64(n), "result", result)
	}
}
