package monitor

import (
	"bytes"
	"context"
	"embed"
	"encoding/json"
	"fmt"
	"net/http"
	"path"
	"sync"
	"time"
)

//go:embed dashboard
var dashboardFiles embed.FS

const (
	// overviewInterval is the time between updates of an open dashboard.
	overviewInterval = time.Second
	// maxWatchers limits the number of open dashboards.
	maxWatchers = 64
	// eventWriteTimeout limits the time that a browser may take to read an update.
	eventWriteTimeout = 5 * time.Second
)

// dashboardPolicy restricts the page to resources from this server. It forbids inline scripts, inline styles
// and framing by other pages.
const dashboardPolicy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'"

// dashboard holds the state that all open dashboards share.
type dashboard struct {
	monitor *Monitor

	// mu guards the fields below. It is held while the servers are queried, so that one query serves all
	// dashboards.
	mu       sync.Mutex
	updated  time.Time
	latest   []byte
	watchers int
}

// dashboard serves the live view of the cluster, with its assets and its data.
func (h *Handler) dashboard(w http.ResponseWriter, r *http.Request) {
	header := w.Header()
	header.Set("Content-Security-Policy", dashboardPolicy)
	header.Set("X-Content-Type-Options", "nosniff")
	header.Set("Referrer-Policy", "no-referrer")
	header.Set("Cache-Control", "no-cache")
	d := &h.Monitor.dashboard
	switch name := path.Base(r.URL.Path); name {
	case "/":
		serveAsset(w, r, "index.html")
	case "streams":
		serveAsset(w, r, "streams.html")
	case "events", "connections", "streams.json":
		if !d.monitor.source.Started() {
			http.Error(w, "the server is starting", http.StatusServiceUnavailable)
			return
		}
		switch name {
		case "events":
			d.events(w, r)
		case "connections":
			d.connections(w, r)
		default:
			writeJSON(w, d.monitor.streamViews(r.Context(), r.URL.Query().Get("filter")))
		}
	default:
		serveAsset(w, r, name)
	}
}

// serveAsset sends a file of the dashboard without indentation and comment lines.
func serveAsset(w http.ResponseWriter, r *http.Request, name string) {
	source, err := dashboardFiles.ReadFile("dashboard/" + name)
	if err != nil {
		http.NotFound(w, r)
		return
	}
	var text []byte
	for line := range bytes.Lines(source) {
		if line = bytes.TrimLeft(line, " "); !bytes.HasPrefix(line, []byte("//")) {
			text = append(text, line...)
		}
	}
	http.ServeContent(w, r, name, time.Time{}, bytes.NewReader(text))
}

// overview is one update of the dashboard. Times are in Unix milliseconds.
type overview struct {
	Name     string          `json:"name"`
	Cluster  string          `json:"cluster"` // empty if no name is configured
	Now      int64           `json:"now"`
	Servers  []ClusterServer `json:"servers"`
	Degraded []degradedPair  `json:"degraded"`
	Drift    []Drift         `json:"drift"`
}

// degradedPair identifies two servers that lack a route, by ID.
type degradedPair struct {
	From  string `json:"from"`
	To    string `json:"to"`
	Since int64  `json:"since"`
}

func (d *dashboard) overview(ctx context.Context, history bool) ([]byte, error) {
	n := d.monitor.source.Node()
	o := overview{
		Name:     n.Name(),
		Cluster:  n.ConfiguredClusterName(),
		Servers:  d.monitor.Overview(ctx, history),
		Degraded: []degradedPair{},
		Drift:    []Drift{},
	}
	for _, p := range n.Degraded() {
		o.Degraded = append(o.Degraded, degradedPair{p.FromID, p.ToID, p.Since.UnixMilli()})
	}
	for _, v := range n.Drift() {
		o.Drift = append(o.Drift, Drift{What: v.Section, Values: v.Values})
	}
	o.Now = time.Now().UnixMilli()
	return json.Marshal(o)
}

// cachedOverview returns an encoded overview that is less than overviewInterval old.
func (d *dashboard) cachedOverview(ctx context.Context) ([]byte, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if time.Since(d.updated) < overviewInterval*9/10 {
		return d.latest, nil
	}
	// Ignore cancellation, because other requests may be waiting for the result.
	latest, err := d.overview(context.WithoutCancel(ctx), false)
	if err == nil {
		d.updated, d.latest = time.Now(), latest
	}
	return latest, err
}

// addWatchers adds n to the number of open dashboards. It reports false if that would exceed the limit.
func (d *dashboard) addWatchers(n int) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.watchers+n > maxWatchers {
		return false
	}
	d.watchers += n
	return true
}

// events streams overviews as server-sent events until the browser disconnects or the node stops.
func (d *dashboard) events(w http.ResponseWriter, r *http.Request) {
	if !d.addWatchers(1) {
		http.Error(w, "too many dashboards are open", http.StatusServiceUnavailable)
		return
	}
	defer d.addWatchers(-1)
	w.Header().Set("Content-Type", "text/event-stream")
	control := http.NewResponseController(w)
	send := func(data []byte, err error) error {
		if err != nil {
			return err
		}
		if err := control.SetWriteDeadline(time.Now().Add(eventWriteTimeout)); err != nil {
			return err
		}
		if _, err := fmt.Fprintf(w, "event: overview\ndata: %s\n\n", data); err != nil {
			return err
		}
		return control.Flush()
	}
	// An error just ends the stream. The browser reconnects and receives the history again.
	if _, err := w.Write([]byte("retry: 1000\n\n")); err != nil {
		return
	}
	if send(d.overview(r.Context(), true)) != nil {
		return
	}
	tick := time.NewTicker(overviewInterval)
	defer tick.Stop()
	for {
		select {
		case <-r.Context().Done():
			return
		case <-d.monitor.source.Node().Done():
			return
		case <-tick.C:
			if send(d.cachedOverview(r.Context())) != nil {
				return
			}
		}
	}
}

// connections finds connections in the whole cluster.
func (d *dashboard) connections(w http.ResponseWriter, r *http.Request) {
	q := r.URL.Query()
	found, err := d.monitor.FindConnections(r.Context(), ConnectionSearch{
		Sort: q.Get("sort"), Filter: q.Get("filter"), Server: q.Get("server"),
	})
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	writeJSON(w, found)
}

func writeJSON(w http.ResponseWriter, v any) {
	body, err := json.Marshal(v)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_, _ = w.Write(body) // an error means that the client disconnected
}
