package system

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"shoal/node"
	"shoal/node/monitor"
)

// serverEndpoints maps the last token of a server request's subject to its endpoint.
var serverEndpoints = map[string]endpoint{
	"VARZ":     newEndpoint(func(s *Service, _ *request, _ struct{}) (any, error) { return s.monitor.Varz(), nil }),
	"SUBSZ":    newEndpoint(func(s *Service, _ *request, o monitor.SubszOptions) (any, error) { return s.monitor.Subsz(o) }),
	"CONNZ":    newEndpoint(func(s *Service, _ *request, o monitor.ConnzOptions) (any, error) { return s.monitor.Connz(o) }),
	"ROUTEZ":   newEndpoint(func(s *Service, _ *request, o monitor.RoutezOptions) (any, error) { return s.monitor.Routez(o), nil }),
	"GATEWAYZ": newEndpoint(func(s *Service, _ *request, _ struct{}) (any, error) { return s.monitor.Gatewayz(), nil }),
	"LEAFZ":    newEndpoint(func(s *Service, _ *request, _ struct{}) (any, error) { return s.monitor.Leafz(), nil }),
	"ACCOUNTZ": newEndpoint(func(s *Service, _ *request, o monitor.AccountzOptions) (any, error) { return s.monitor.Accountz(o) }),
	"JSZ": newEndpoint(func(s *Service, _ *request, o monitor.JszOptions) (any, error) {
		z, err := s.monitor.Jsz(o)
		if err == monitor.ErrNotLeader {
			err = errNoResponse
		}
		return z, err
	}),
	"HEALTHZ": newEndpoint(func(s *Service, _ *request, o monitor.HealthzOptions) (any, error) {
		return s.monitor.Healthz(o), nil
	}),
	"EXPVARZ": newEndpoint(func(s *Service, _ *request, _ struct{}) (any, error) { return s.monitor.Expvarz(), nil }),
	// These show internals of nats-server. JSZ shows the raft groups of shoal.
	"IPQUEUESZ": newEndpoint(func(*Service, *request, struct{}) (any, error) { return struct{}{}, nil }),
	"RAFTZ":     newEndpoint(func(*Service, *request, struct{}) (any, error) { return struct{}{}, nil }),

	"PROFILEZ": {handle: profilez, slow: true},
	"RELOAD": {direct: true, slow: true, handle: func(ctx context.Context, s *Service, _ *request) (any, error) {
		if s.reload == nil {
			return nil, &apiError{http.StatusNotImplemented, "this server has no configuration file to reload"}
		}
		return nil, s.reload(ctx)
	}},
	"KICK": direct(newEndpoint(func(s *Service, _ *request, o clientOptions) (any, error) { return nil, s.node.Disconnect(o.CID) })),
	"LDM":  direct(newEndpoint(func(s *Service, _ *request, o clientOptions) (any, error) { return nil, s.node.SendAway(o.CID) })),
}

// clientOptions selects a client.
type clientOptions struct {
	CID uint64 `json:"cid"`
}

func direct(e endpoint) endpoint {
	e.direct = true
	return e
}

// Handle adds the request $SYS.REQ.SERVER.<id>.<name>, which may take seconds. Call it before the node starts.
func (s *Service) Handle(name string, handle func(ctx context.Context, payload []byte) (any, error)) {
	s.extra[name] = endpoint{direct: true, slow: true, handle: func(ctx context.Context, _ *Service, r *request) (any, error) {
		return handle(ctx, r.Payload)
	}}
}

// handleServer handles a request addressed to this server or to all servers.
func (s *Service) handleServer(m *node.SystemMessage) {
	rest := strings.TrimPrefix(m.Subject, "$SYS.REQ.SERVER.")
	to, name, _ := strings.Cut(rest, ".")
	r := &request{SystemMessage: m}
	switch name {
	case "", "STATSZ":
		s.handleStatsz(r)
		return
	case "IDZ":
		s.publish(m.Reply, func() any { return s.identity() })
		return
	}
	e, ok := serverEndpoints[name]
	if !ok {
		e, ok = s.extra[name]
	}
	if !ok || e.direct && to != s.node.ID() {
		e = endpoint{handle: notFound}
	}
	s.dispatch(e, r)
}

func notFound(_ context.Context, _ *Service, r *request) (any, error) {
	return nil, &apiError{http.StatusNotFound, fmt.Sprintf("this server does not answer %.100q", r.Subject)}
}

// identity is the response to IDZ.
type identity struct {
	Name string `json:"name"`
	Host string `json:"host"`
	ID   string `json:"id"`
}

func (s *Service) identity() identity {
	return identity{s.node.Name(), s.node.Options().Host, s.node.ID()}
}

// statszMessage carries the statistics of a server. Unlike other responses, it uses the key "statsz" instead
// of "data".
type statszMessage struct {
	Server server  `json:"server"`
	Statsz *statsz `json:"statsz"`
}

// statsz holds the statistics of a server.
type statsz struct {
	Start               time.Time       `json:"start"`
	Mem                 int64           `json:"mem"`
	Cores               int             `json:"cores"`
	CPU                 float64         `json:"cpu"`
	Connections         uint64          `json:"connections"`
	TotalConnections    uint64          `json:"total_connections"`
	ActiveAccounts      int             `json:"active_accounts"` // accounts with clients
	Subscriptions       int             `json:"subscriptions"`
	Sent                monitor.Volume  `json:"sent"`
	SentToClients       monitor.Volume  `json:"sent_to_clients"`
	Received            monitor.Volume  `json:"received"`
	ReceivedFromClients monitor.Volume  `json:"received_from_clients"`
	SlowConsumers       uint64          `json:"slow_consumers"`
	SlowByKind          *monitor.ByKind `json:"slow_consumer_stats,omitempty"`
	StaleConnections    uint64          `json:"stale_connections,omitempty"`
	StaleByKind         *monitor.ByKind `json:"stale_connection_stats,omitempty"`
	StalledClients      uint64          `json:"stalled_clients,omitempty"`
	Routes              []routeStat     `json:"routes,omitempty"`
	ActiveServers       int             `json:"active_servers,omitempty"` // this server and its connected peers
	MemLimit            int64           `json:"gomemlimit,omitempty"`
	MaxProcs            int             `json:"gomaxprocs,omitempty"`

	JetStream monitor.JetStreamVarz `json:"jetstream,omitzero"`
}

// routeStat is the traffic of a route.
type routeStat struct {
	ID       uint64         `json:"rid"`
	Name     string         `json:"name,omitempty"`
	Sent     monitor.Volume `json:"sent"`
	Received monitor.Volume `json:"received"`
	Pending  int            `json:"pending"`
}

func (s *Service) statsz() *statsz {
	v := s.monitor.Varz()
	z := &statsz{
		Start:               v.Start,
		Mem:                 v.Mem,
		Cores:               v.Cores,
		CPU:                 v.CPU,
		Connections:         v.Connections,
		TotalConnections:    v.TotalConnections,
		Subscriptions:       v.Subscriptions,
		Sent:                monitor.Volume{Msgs: v.OutMsgs, Bytes: v.OutBytes},
		SentToClients:       monitor.Volume{Msgs: v.OutClientMsgs, Bytes: v.OutClientBytes},
		Received:            monitor.Volume{Msgs: v.InMsgs, Bytes: v.InBytes},
		ReceivedFromClients: monitor.Volume{Msgs: v.InClientMsgs, Bytes: v.InClientBytes},
		SlowConsumers:       v.SlowConsumers,
		StaleConnections:    v.StaleConnections,
		StalledClients:      v.StalledClients,
		ActiveServers:       v.Remotes + 1,
		MemLimit:            v.MemLimit,
		MaxProcs:            v.MaxProcs,
		JetStream:           v.JetStream,
	}
	z.JetStream.Config.StoreDir = ""
	if v.SlowConsumers > 0 {
		z.SlowByKind = &v.SlowByKind
	}
	if v.StaleConnections > 0 {
		z.StaleByKind = &v.StaleByKind
	}
	for _, a := range s.node.Accounts() {
		if a.Connections > 0 {
			z.ActiveAccounts++
		}
	}
	for _, r := range s.node.Routes() {
		z.Routes = append(z.Routes, routeStat{
			ID:       r.ID,
			Name:     r.RemoteName,
			Sent:     monitor.Volume{Msgs: r.OutMsgs, Bytes: r.OutBytes},
			Received: monitor.Volume{Msgs: r.InMsgs, Bytes: r.InBytes},
			Pending:  r.Pending,
		})
	}
	return z
}

// handleStatsz responds with the statistics. Without a reply subject, it publishes them on the server's
// STATSZ subject.
func (s *Service) handleStatsz(r *request) {
	var f filter
	to := r.Reply
	if to == "" {
		to = s.statszSubject()
	}
	if err := r.decode(&f); err != nil {
		s.respond(&request{SystemMessage: &node.SystemMessage{Reply: to}}, nil, &apiError{http.StatusBadRequest, err.Error()})
		return
	}
	if f.matches(s) {
		s.publishStatsz(to)
	}
}

func (s *Service) statszSubject() string { return "$SYS.SERVER." + s.node.ID() + ".STATSZ" }

func (s *Service) publishStatsz(to string) {
	s.publish(to, func() any { return statszMessage{s.self(), s.statsz()} })
}
