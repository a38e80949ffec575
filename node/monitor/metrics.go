package monitor

import (
	"bytes"
	"net"
	"net/http"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"shoal/membership"
	"shoal/node"
)

// Label names, and the values of the kind label for connections.
const (
	labelAccount  = "account"
	labelKind     = "kind"
	labelLiveness = "liveness"
	labelMember   = "member"
	labelPath     = "path"
	labelPeer     = "peer"
	labelUse      = "use"

	kindClient = "client"
	kindRoute  = "route"
)

// newMetrics returns a handler that serves the metrics of m in the Prometheus format.
func newMetrics(m *Monitor) http.Handler {
	registry := prometheus.NewRegistry()
	registry.MustRegister(
		collector{m},
		collectors.NewGoCollector(collectors.WithGoCollectorRuntimeMetrics(
			collectors.MetricsGC, collectors.MetricsScheduler,
		)),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
	)
	return promhttp.HandlerFor(registry, promhttp.HandlerOpts{})
}

// bufferedResponse collects a whole response in memory before it is sent.
type bufferedResponse struct {
	bytes.Buffer
	header http.Header
	status int
}

// Header implements [http.ResponseWriter].
func (d *bufferedResponse) Header() http.Header { return d.header }

// WriteHeader implements [http.ResponseWriter].
func (d *bufferedResponse) WriteHeader(status int) { d.status = status }

func (h *Handler) metrics(w http.ResponseWriter, r *http.Request) {
	d := &bufferedResponse{header: w.Header(), status: http.StatusOK}
	if h.schedule(r, func() { h.scrape.ServeHTTP(d, r) }) != nil {
		return // the client disconnected
	}
	h.backlog.write(w, hostOf(r), d.status, d.Bytes())
}

// collector gathers the metrics of a monitor on each scrape.
type collector struct{ m *Monitor }

// Describe implements [prometheus.Collector]. It sends no descriptors, because the set of series depends on
// peers and accounts.
func (collector) Describe(chan<- *prometheus.Desc) {}

// Collect implements [prometheus.Collector].
func (c collector) Collect(ch chan<- prometheus.Metric) {
	n := c.m.source.Node()
	s := samples{ch: ch, descs: make(map[string]*prometheus.Desc)}
	s.gauge("info", "Always 1. The labels hold the names and the version of the node.", 1,
		"server_id", n.ID(), "server_name", n.Name(), "version", node.Version, "cluster", n.ClusterName())
	s.gauge("healthy", "Whether the node is ready for clients, as reported by /healthz.", boolValue(c.m.Healthz(HealthzOptions{}).Error == ""))
	for path, count := range c.m.requests {
		s.counter("http_requests_total", "Requests to the monitoring port.", float64(count.Load()), labelPath, path)
	}
	if !c.m.source.Started() {
		return
	}
	s.node(n)
	s.warnings(c.m)
	s.accounts(n)
	s.routes(n)
	s.gossip(n)
	s.balance(c.m.balancer)
	s.jetStream(n.JetStream())
}

// samples emits the metrics of one scrape.
type samples struct {
	ch    chan<- prometheus.Metric
	descs map[string]*prometheus.Desc
}

// send emits one sample. labels alternates names and values. All samples of a metric must have the same label
// names.
func (s *samples) send(kind prometheus.ValueType, name, help string, value float64, labels ...string) {
	desc, values := s.desc(name, help, labels)
	s.ch <- prometheus.MustNewConstMetric(desc, kind, value, values...)
}

func (s *samples) desc(name, help string, labels []string) (desc *prometheus.Desc, values []string) {
	var names []string
	for i := 0; i < len(labels); i += 2 {
		names, values = append(names, labels[i]), append(values, labels[i+1])
	}
	desc = s.descs[name]
	if desc == nil {
		desc = prometheus.NewDesc("shoal_"+name, help, names, nil)
		s.descs[name] = desc
	}
	return desc, values
}

func (s *samples) gauge(name, help string, value float64, labels ...string) {
	s.send(prometheus.GaugeValue, name, help, value, labels...)
}

func (s *samples) counter(name, help string, value float64, labels ...string) {
	s.send(prometheus.CounterValue, name, help, value, labels...)
}

func (s *samples) histogram(name, help string, h *node.Histogram) {
	desc, _ := s.desc(name, help, nil)
	buckets := make(map[float64]uint64)
	sum := uint64(0)
	for i, bound := range node.HistogramBounds() {
		sum += h.Buckets[i]
		buckets[bound] = sum
	}
	s.ch <- prometheus.MustNewConstHistogram(desc, h.Count(), float64(h.Sum), buckets)
}

func (s *samples) node(n *node.Node) {
	stats, opts := n.Stats(), n.Options()
	s.gauge("start_time_seconds", "Start time of the node since the Unix epoch.", seconds(stats.Start))
	s.gauge("connections", "Open client connections.", float64(stats.Connections))
	s.gauge("max_connections", "Limit on client connections.", float64(max(n.MaxClients(), 0)))
	s.counter("connections_total", "Client connections accepted.", float64(stats.TotalConnections))
	s.gauge("subscriptions", "Subscriptions of clients.", float64(stats.Subscriptions))
	for _, t := range []struct {
		kind                               string
		inMsgs, inBytes, outMsgs, outBytes uint64
		slow, stale, panics                uint64
	}{
		{kindClient, stats.InMsgs, stats.InBytes, stats.OutMsgs, stats.OutBytes, stats.SlowConsumers, stats.StaleConnections, stats.PanickedClients},
		{
			kindRoute, stats.RouteInMsgs, stats.RouteInBytes, stats.RouteOutMsgs, stats.RouteOutBytes,
			stats.SlowRoutes, stats.StaleRoutes, stats.PanickedRoutes,
		},
	} {
		s.counter("received_messages_total", "Messages received.", float64(t.inMsgs), labelKind, t.kind)
		s.counter("received_bytes_total", "Payload bytes received.", float64(t.inBytes), labelKind, t.kind)
		s.counter("sent_messages_total", "Messages sent.", float64(t.outMsgs), labelKind, t.kind)
		s.counter("sent_bytes_total", "Payload bytes sent.", float64(t.outBytes), labelKind, t.kind)
		s.counter("slow_consumers_total", "Connections closed because they read too slowly.", float64(t.slow), labelKind, t.kind)
		s.counter("stale_connections_total", "Connections closed because they did not respond.", float64(t.stale), labelKind, t.kind)
		s.counter("connection_panics_total", "Connections closed because of a panic in shoal.", float64(t.panics), labelKind, t.kind)
	}
	s.counter("stalls_total", "Times that a publisher was stalled by a lagging consumer.", float64(stats.StalledClients))
	s.gauge("pending_bytes", "Memory used by output queued for connections.", float64(stats.PendingBytes))
	s.gauge("pending_limit_bytes", "Limit on queued output, above which slow consumers are disconnected.", float64(opts.PendingBudget))
	s.gauge("arriving_bytes", "Memory used by partly received large messages.", float64(stats.ArrivingBytes))
	s.gauge("cache_bytes", "Memory used by the publishers' caches of receivers.", float64(stats.CacheBytes))
	s.counter("resolved_messages_total", "Messages whose receivers were not cached.", float64(stats.Resolved))
	s.histogram("message_receivers", "Receivers of a message, peers included.", &stats.FanOut)
	s.histogram("batch_messages", "Messages per read from a connection.", &stats.Batch)
}

func (s *samples) accounts(n *node.Node) {
	for _, a := range n.Accounts() {
		s.gauge("account_connections", "Clients of an account.", float64(a.Connections), labelAccount, a.Name)
		s.gauge("account_subscriptions", "Subscriptions in an account, including the interest of peers.", float64(a.Subscriptions), labelAccount, a.Name)
		s.counter("account_received_messages_total", "Messages received from clients of an account.", float64(a.InMsgs), labelAccount, a.Name)
		s.counter("account_received_bytes_total", "Payload bytes received from clients of an account.", float64(a.InBytes), labelAccount, a.Name)
		s.counter("account_sent_messages_total", "Messages sent to clients of an account.", float64(a.OutMsgs), labelAccount, a.Name)
		s.counter("account_sent_bytes_total", "Payload bytes sent to clients of an account.", float64(a.OutBytes), labelAccount, a.Name)
	}
}

// routes emits route metrics, aggregated per peer. It labels peers by name, because names survive a restart.
func (s *samples) routes(n *node.Node) {
	type link struct {
		node.RouteInfo
		connections  int
		synchronized bool
	}
	links := make(map[string]*link)
	for _, r := range n.Routes() {
		name := r.RemoteName
		if other := links[name]; other != nil && other.RemoteID != r.RemoteID {
			name += " at " + net.JoinHostPort(r.IP, strconv.Itoa(r.Port)) // two hosts may have the same name
		}
		l := links[name]
		if l == nil {
			l = &link{RouteInfo: node.RouteInfo{RemoteID: r.RemoteID}, synchronized: true}
			links[name] = l
		}
		l.connections++
		l.synchronized = l.synchronized && r.Synchronized
		l.RTT = max(l.RTT, r.RTT)
		l.Pending += r.Pending
		l.Subscriptions += r.Subscriptions
		l.InMsgs += r.InMsgs
		l.InBytes += r.InBytes
		l.OutMsgs += r.OutMsgs
		l.OutBytes += r.OutBytes
	}
	s.gauge("peers", "Peers connected by a route.", float64(len(links)))
	for peer, l := range links {
		s.gauge("route_connections", "Connections to a peer.", float64(l.connections), labelPeer, peer)
		s.gauge("route_synchronized", "Whether all of a peer's interest has arrived.", boolValue(l.synchronized), labelPeer, peer)
		s.gauge("route_rtt_seconds", "Latest round-trip time to a peer, measured on the route.", l.RTT.Seconds(), labelPeer, peer)
		s.gauge("route_pending_bytes", "Bytes queued for a peer.", float64(l.Pending), labelPeer, peer)
		s.gauge("route_subscriptions", "Interest entries of a peer.", float64(l.Subscriptions), labelPeer, peer)
		s.counter("route_received_messages_total", "Messages received from a peer over the current route.", float64(l.InMsgs), labelPeer, peer)
		s.counter("route_received_bytes_total", "Payload bytes received from a peer over the current route.", float64(l.InBytes), labelPeer, peer)
		s.counter("route_sent_messages_total", "Messages sent to a peer over the current route.", float64(l.OutMsgs), labelPeer, peer)
		s.counter("route_sent_bytes_total", "Payload bytes sent to a peer over the current route.", float64(l.OutBytes), labelPeer, peer)
	}
}

// gossip emits membership metrics if gossip is enabled.
func (s *samples) gossip(n *node.Node) {
	cluster := n.Membership()
	if cluster == nil {
		return
	}
	h := cluster.Health()
	for _, m := range []struct {
		liveness membership.Liveness
		number   int
	}{
		{membership.Alive, h.Alive}, {membership.Suspect, h.Suspect}, {membership.Failed, h.Failed}, {membership.Left, h.Left},
	} {
		s.gauge("members", "Members of the cluster, including this node, by liveness.", float64(m.number),
			labelLiveness, m.liveness.String())
	}
	s.gauge("gossip_health_score", "0 if probes work as they should, up to 7 while this node seems to be too slow.", float64(h.Score))
	s.gauge("gossip_joined", "Whether any other member is alive.", boolValue(h.Joined))
	s.gauge("gossip_stuck", "Whether gossip has stopped or hangs. If so, restart the node.", boolValue(h.Stuck || h.Stopped))
	s.gauge("gossip_stream_only_members", "Members that UDP does not reach.", float64(h.StreamOnly))
	s.counter("gossip_refused_total", "Packets and streams that were not gossip of this cluster.", float64(h.Refused))
	s.counter("gossip_repairs_total", "Repairs of the member list.", float64(h.Repairs))
	s.gauge("degraded_pairs", "Pairs of live members that report a missing route.", float64(len(n.Degraded())))
	s.gauge("drifting_settings", "Groups of settings in which members differ.", float64(len(n.Drift())))

	// A restarted server is a new member with the same name.
	latest := make(map[string]membership.Member)
	for _, m := range cluster.Members() {
		name := m.Name
		if other, ok := latest[name]; ok && m.GeneratedName && other.Gossip != m.Gossip {
			name += " at " + m.Gossip // two hosts may have the same name
		}
		if known, ok := latest[name]; !ok || m.IsLive() && !known.IsLive() || m.IsLive() == known.IsLive() && m.Since.After(known.Since) {
			latest[name] = m
		}
	}
	for name, m := range latest {
		for _, l := range []membership.Liveness{membership.Alive, membership.Suspect, membership.Failed, membership.Left} {
			s.gauge("member_liveness", "1 for the current liveness of a member, 0 for the other values.", boolValue(m.Liveness == l),
				labelMember, name, labelLiveness, l.String())
		}
		if m.RTT > 0 {
			s.gauge("member_rtt_seconds", "Round-trip time to a member, estimated by gossip.", m.RTT.Seconds(), labelMember, name)
		}
	}
}

// warnings emits the active warnings, the number of lost log lines and the expiry times of certificates.
func (s *samples) warnings(m *Monitor) {
	n := m.source.Node()
	active := make(map[string]bool)
	for _, w := range n.Warnings() {
		active[w.Kind] = true
	}
	for _, kind := range node.WarningKinds() {
		s.gauge("warning", "Whether a warning about the server or its machine is active. See /healthz for details.", boolValue(active[kind]), labelKind, kind)
	}
	s.counter("log_lines_lost_total", "Lines that could not be written to the log file.", float64(m.source.LostLogLines()))
	earliest := make(map[string]time.Time) // one use may have several certificates
	opts := n.Options()
	for _, c := range opts.Certificates() {
		if end, ok := earliest[c.Use]; !ok || c.NotAfter.Before(end) {
			earliest[c.Use] = c.NotAfter
		}
	}
	var v Varz
	if m.source.Complete(&v); v.HTTPSPort != 0 && !earliest["clients"].IsZero() {
		earliest["monitoring"] = earliest["clients"]
	}
	for use, end := range earliest {
		s.gauge("certificate_expires_seconds", "Time until a certificate of the server expires, negative after expiry.", time.Until(end).Seconds(), labelUse, use)
	}
}

// boolValue returns 1 for true and 0 for false.
func boolValue(yes bool) float64 {
	if yes {
		return 1
	}
	return 0
}

func seconds(t time.Time) float64 { return float64(t.UnixNano()) / float64(time.Second) }
