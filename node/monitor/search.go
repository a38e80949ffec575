package monitor

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"

	"shoal/node"
	"shoal/node/transport"
)

// ConnectionSearch selects clients in the whole cluster.
type ConnectionSearch struct {
	// Sort is one of [node.ConnectionOrders], except "start", "last", "stop" and "reason".
	Sort string `json:"sort"`
	// Filter is a substring of the name, user, account, address or library.
	Filter string `json:"filter"`
	// Server, if set, limits the search to the server with this ID.
	Server string `json:"server"`
}

// FoundConnections is the result of a [ConnectionSearch].
type FoundConnections struct {
	Connections []ClientStats `json:"connections"` // the first 100 matches
	Total       int           `json:"total"`       // the number of all matches
	Silent      []string      `json:"silent"`      // names of servers that did not answer
}

// ClientStats describe a client for the dashboard. Times are in Unix milliseconds.
type ClientStats struct {
	Server        string  `json:"server,omitempty"`
	ServerID      string  `json:"server_id,omitempty"`
	ID            uint64  `json:"cid"`
	Name          string  `json:"name,omitempty"`
	IP            string  `json:"ip,omitempty"`
	Port          int     `json:"port,omitempty"`
	Account       string  `json:"account"`
	User          string  `json:"user,omitempty"`
	Lang          string  `json:"lang,omitempty"`
	Version       string  `json:"version,omitempty"`
	Subscriptions int     `json:"subscriptions"`
	InMsgs        uint64  `json:"in_msgs"`
	OutMsgs       uint64  `json:"out_msgs"`
	InBytes       uint64  `json:"in_bytes"`
	OutBytes      uint64  `json:"out_bytes"`
	Pending       int     `json:"pending"`
	RTT           float64 `json:"rtt_ms"`
	Start         int64   `json:"start"`
	Last          int64   `json:"last"`
	Stop          int64   `json:"stop,omitempty"` // 0 while the client is connected
	Reason        string  `json:"reason,omitempty"`
}

// maxResults limits the number of clients that a search returns.
const maxResults = 100

// maxClientText limits the length of each client-supplied string, in bytes.
const maxClientText = 128

const connectionsRequest = "connections"

// searchOrders sort the merged results in the same way as [node.Node.Connections].
var searchOrders = map[string]func(a, b *ClientStats) int{
	"cid":        func(a, b *ClientStats) int { return cmp.Compare(a.ID, b.ID) },
	"subs":       func(a, b *ClientStats) int { return cmp.Compare(b.Subscriptions, a.Subscriptions) },
	"pending":    func(a, b *ClientStats) int { return cmp.Compare(b.Pending, a.Pending) },
	"msgs_to":    func(a, b *ClientStats) int { return cmp.Compare(b.OutMsgs, a.OutMsgs) },
	"msgs_from":  func(a, b *ClientStats) int { return cmp.Compare(b.InMsgs, a.InMsgs) },
	"bytes_to":   func(a, b *ClientStats) int { return cmp.Compare(b.OutBytes, a.OutBytes) },
	"bytes_from": func(a, b *ClientStats) int { return cmp.Compare(b.InBytes, a.InBytes) },
	"idle":       func(a, b *ClientStats) int { return cmp.Compare(a.Last, b.Last) },
	"uptime":     func(a, b *ClientStats) int { return cmp.Compare(b.Start, a.Start) },
	"rtt":        func(a, b *ClientStats) int { return cmp.Compare(b.RTT, a.RTT) },
}

// FindConnections searches the clients of the cluster. It waits at most one second for peers.
func (m *Monitor) FindConnections(ctx context.Context, search ConnectionSearch) (FoundConnections, error) {
	found := FoundConnections{Connections: []ClientStats{}, Silent: []string{}}
	if search.Sort == "" {
		search.Sort = "cid"
	}
	order := searchOrders[search.Sort]
	if order == nil {
		return found, fmt.Errorf("sort: the clients of a cluster cannot be sorted by %q", search.Sort)
	}
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, s := range listServers(m.source.Node()) {
		if search.Server != "" && s.ID != search.Server || !s.canRespond() {
			continue
		}
		wg.Go(func() {
			var part FoundConnections
			err := m.source.Node().Ask(ctx, s.ID, connectionsRequest, search, &part)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				found.Silent = append(found.Silent, s.Name)
				return
			}
			for i := range part.Connections {
				part.Connections[i].Server, part.Connections[i].ServerID = s.Name, s.ID
			}
			found.Connections = append(found.Connections, part.Connections...)
			found.Total += part.Total
		})
	}
	wg.Wait()
	slices.SortFunc(found.Connections, func(a, b ClientStats) int {
		return cmp.Or(order(&a, &b), cmp.Compare(a.Server, b.Server), cmp.Compare(a.ID, b.ID))
	})
	found.Connections = found.Connections[:min(len(found.Connections), maxResults)]
	slices.Sort(found.Silent)
	return found, nil
}

// answerConnections handles a connectionsRequest by searching this node's clients.
func (m *Monitor) answerConnections(_ context.Context, _ string, body json.RawMessage) (any, error) {
	var search ConnectionSearch
	if err := json.Unmarshal(body, &search); err != nil {
		return nil, err
	}
	all, _ := m.source.Node().Connections(node.ConnectionQuery{Sort: search.Sort})
	var found FoundConnections
	wanted := strings.ToLower(search.Filter)
	for i := range all {
		c := &all[i]
		if !matchesFilter(c, wanted) {
			continue
		}
		if found.Total++; found.Total <= maxResults {
			found.Connections = append(found.Connections, clientStats(c))
		}
	}
	return found, nil
}

// matchesFilter reports whether a searchable field of the client contains text, which must be in lower case.
func matchesFilter(v *node.Connection, text string) bool {
	if text == "" {
		return true
	}
	for _, s := range []string{v.Name, v.User, v.Account, v.IP, v.Lang} {
		if strings.Contains(strings.ToLower(s), text) {
			return true
		}
	}
	return false
}

func clientStats(v *node.Connection) ClientStats {
	short := func(s string) string { return strings.ToValidUTF8(s[:min(len(s), maxClientText)], "") }
	f := ClientStats{
		ID: v.ID, Name: short(v.Name), IP: v.IP, Port: v.Port, Account: short(v.Account), User: short(v.User),
		Lang: short(v.Lang), Version: short(v.Version), Subscriptions: v.Subscriptions,
		InMsgs: v.InMsgs, OutMsgs: v.OutMsgs, InBytes: v.InBytes, OutBytes: v.OutBytes, Pending: v.Pending,
		RTT: milliseconds(v.RTT), Start: v.Start.UnixMilli(), Last: v.LastActivity.UnixMilli(), Reason: v.Reason,
	}
	if !v.Stop.IsZero() {
		f.Stop = v.Stop.UnixMilli()
	}
	return f
}

// A connected client counts as slow from slowThreshold pending bytes. A server reports up to maxSlowClients
// of them, and fills the list to twice that length with closed clients.
const (
	maxSlowClients = 10
	slowThreshold  = 1 << 20
)

// slowClients returns the clients with the largest backlogs, followed by the most recently closed slow
// consumers.
func (m *Monitor) slowClients() []ClientStats {
	list := []ClientStats{}
	crowded, _ := m.source.Node().Connections(node.ConnectionQuery{Sort: "pending", Limit: maxSlowClients})
	for i := range crowded {
		if c := &crowded[i]; c.Pending >= slowThreshold {
			list = append(list, clientStats(c))
		}
	}
	closed, _ := m.source.Node().Connections(node.ConnectionQuery{State: node.ConnectionClosed, Sort: "stop"})
	for i := range closed {
		c := &closed[i]
		if len(list) == 2*maxSlowClients {
			break
		}
		if c.Reason == string(transport.ReasonSlowPending) || c.Reason == string(transport.ReasonSlowWrite) {
			list = append(list, clientStats(c))
		}
	}
	return list
}
