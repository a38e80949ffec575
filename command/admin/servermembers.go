package admin

import (
	"context"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"shoal/command/console"
	"shoal/membership"
	"shoal/node"
	"shoal/node/monitor"
)

// statusTimeout limits the wait for the status of the members.
const statusTimeout = time.Second

// memberList is the response to /members.
type memberList struct {
	ServerID   string         `json:"server_id"`
	ServerName string         `json:"server_name"`
	Cluster    string         `json:"cluster,omitempty"`
	Gossips    bool           `json:"gossips"`
	Alone      string         `json:"alone,omitempty"` // why the server has found none of its configured peers
	Members    []memberRow    `json:"members"`
	Degraded   []monitor.Pair `json:"degraded"`
	Drift      []driftRow     `json:"drift"`
}

// memberRow is a member and the status that it reported.
type memberRow struct {
	monitor.Member
	// Missing is set if the member is absent, although it has neither left nor been replaced.
	Missing     bool    `json:"missing,omitempty"`
	Foreign     bool    `json:"foreign,omitempty"`     // a nats-server, which reports no status
	Connections *uint64 `json:"connections,omitempty"` // nil if the status is unknown
	Draining    bool    `json:"draining"`
	Error       string  `json:"error,omitempty"` // why the status request failed

	Streams *node.MemberStreams `json:"streams,omitempty"`
	// Relayed counts the connections that older processes of the member relay.
	Relayed      int       `json:"relayed,omitempty"`
	RelayedSince time.Time `json:"relayed_since,omitzero"`

	settings map[string]map[string]string
}

// driftRow is a setting in which members differ.
type driftRow struct {
	Section string              `json:"section"`
	Setting string              `json:"setting"`
	Values  map[string][]string `json:"values"` // member names by value
}

// members describes the cluster, including the status of every live member.
func (s *Server) members(ctx context.Context) memberList {
	z := s.Clusterz()
	list := memberList{
		ServerID: z.ServerID, ServerName: z.ServerName, Cluster: z.Cluster, Gossips: z.Gossip != nil, Alone: s.Node.Alone(),
		Members: []memberRow{}, Degraded: z.Degraded, Drift: []driftRow{},
	}
	if z.Degraded == nil {
		list.Degraded = []monitor.Pair{}
	}
	missing := membership.FailedMembers(s.Node.Members())
	for _, m := range z.Members {
		m.RTTs = nil
		list.Members = append(list.Members, memberRow{Member: m,
			Missing: slices.ContainsFunc(missing, func(o membership.Member) bool { return o.ID == m.ID })})
	}
	list.addRouted(s.Node)
	for _, u := range s.Node.Unreached() {
		list.Members = append(list.Members, memberRow{Missing: true,
			Member: monitor.Member{Name: u.Name, Liveness: "no route", Since: u.Since, Route: u.Addr}})
	}
	slices.SortStableFunc(list.Members, func(x, y memberRow) int { return strings.Compare(x.Name, y.Name) })
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	var wg sync.WaitGroup
	for i := range list.Members {
		row := &list.Members[i]
		if live := row.Liveness == "alive" || row.Liveness == "suspect"; !live || row.Foreign {
			continue
		}
		wg.Go(func() {
			s, err := s.Node.StatusOf(ctx, row.ID)
			if err != nil {
				row.Error = err.Error()
				return
			}
			row.Connections, row.Draining, row.settings, row.Streams = &s.Connections, s.Draining, s.Settings, s.Streams
			row.Relayed, row.RelayedSince = s.Relayed, s.RelayedSince
		})
	}
	wg.Wait()
	list.Drift = driftRows(list.Members, s.Node.Drift())
	return list
}

// addRouted adds the servers that gossip does not list: peers known only by a route, and this server if
// gossip is off.
func (l *memberList) addRouted(n *node.Node) {
	if len(l.Members) == 0 {
		self := monitor.Member{ID: n.ID(), Name: n.Name(), Self: true, State: "active", Liveness: "alive",
			Cluster: n.ClusterName(), Version: node.Version, HasRoute: true, Since: n.Stats().Start, Boot: n.Stats().Start}
		if n.Draining() {
			self.State = "draining"
		}
		if addr := n.ClusterAddr(); addr != nil {
			self.Route = addr.String()
		}
		l.Members = append(l.Members, memberRow{Member: self})
	}
	for _, r := range n.Routes() {
		if slices.ContainsFunc(l.Members, func(m memberRow) bool { return m.ID == r.RemoteID }) {
			continue
		}
		row := memberRow{Member: monitor.Member{ID: r.RemoteID, Name: r.RemoteName, State: "connected", Liveness: "alive",
			Since: r.Start, Boot: r.Boot, RTT: console.FormatRTT(r.RTT), HasRoute: true, Route: net.JoinHostPort(r.IP, strconv.Itoa(r.Port))}}
		if !r.Shoal {
			row.State, row.Version, row.Foreign = "nats-server", r.Version, true
		}
		if !r.Silent.IsZero() {
			row.Liveness, row.Since, row.Missing = "does not answer", r.Silent, true
		}
		l.Members = append(l.Members, row)
	}
}

// driftRows compares the settings that the members reported. For a section without reported differences, it
// falls back on the digests from gossip.
func driftRows(members []memberRow, digests []node.Drift) []driftRow {
	values := make(map[[2]string]map[string][]string)
	for _, m := range members {
		for section, settings := range m.settings {
			for setting, value := range settings {
				key := [2]string{section, setting}
				if values[key] == nil {
					values[key] = make(map[string][]string)
				}
				values[key][value] = append(values[key][value], m.Name)
			}
		}
	}
	rows := []driftRow{}
	reported := make(map[string]bool)
	for key, v := range values {
		if len(v) > 1 {
			rows = append(rows, driftRow{key[0], key[1], v})
			reported[key[0]] = true
		}
	}
	for _, d := range digests {
		if !reported[d.Section] {
			setting := "digest"
			if d.Section == "version" {
				setting = d.Section
			}
			rows = append(rows, driftRow{d.Section, setting, maps.Clone(d.Values)})
		}
	}
	slices.SortFunc(rows, func(x, y driftRow) int {
		return strings.Compare(x.Section+" "+x.Setting, y.Section+" "+y.Setting)
	})
	return rows
}
