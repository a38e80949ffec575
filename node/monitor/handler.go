package monitor

import (
	"encoding/json"
	"errors"
	"net"
	"net/http"
)

// endpoint handles the requests for one path.
type endpoint func(h *Handler, w http.ResponseWriter, r *http.Request)

// endpoints maps paths to their handlers.
var endpoints = map[string]endpoint{
	"/":                       (*Handler).dashboard,
	"/accountz":               jsonEndpoint(func(m *Monitor, q *query) (any, error) { return m.Accountz(q.accountz()) }),
	"/accstatz":               jsonEndpoint(func(m *Monitor, q *query) (any, error) { return m.AccountStatz(q.accountStatz()), nil }),
	"/clusterz":               jsonEndpoint(func(m *Monitor, _ *query) (any, error) { return m.Clusterz(), nil }),
	"/connz":                  jsonEndpoint(func(m *Monitor, q *query) (any, error) { return m.Connz(q.connz()) }),
	"/dashboard/app.js":       (*Handler).dashboard,
	"/dashboard/charts.js":    (*Handler).dashboard,
	"/dashboard/common.js":    (*Handler).dashboard,
	"/dashboard/details.js":   (*Handler).dashboard,
	"/dashboard/mesh.js":      (*Handler).dashboard,
	"/dashboard/model.js":     (*Handler).dashboard,
	"/dashboard/panel.js":     (*Handler).dashboard,
	"/dashboard/connections":  (*Handler).dashboard,
	"/dashboard/events":       (*Handler).dashboard,
	"/dashboard/icon.svg":     (*Handler).dashboard,
	"/dashboard/streams.js":   (*Handler).dashboard,
	"/dashboard/streams.json": (*Handler).dashboard,
	"/dashboard/style.css":    (*Handler).dashboard,
	"/debug/vars":             jsonEndpoint(func(m *Monitor, _ *query) (any, error) { return m.Expvarz(), nil }),
	"/expvarz":                jsonEndpoint(func(m *Monitor, _ *query) (any, error) { return m.Expvarz(), nil }),
	"/gatewayz":               jsonEndpoint(func(m *Monitor, _ *query) (any, error) { return m.Gatewayz(), nil }),
	"/healthz":                (*Handler).healthz,
	"/ipqueuesz":              jsonEndpoint(func(*Monitor, *query) (any, error) { return struct{}{}, nil }),
	"/jsz":                    jsonEndpoint(func(m *Monitor, q *query) (any, error) { return m.Jsz(q.jsz()) }),
	"/leafz":                  jsonEndpoint(func(m *Monitor, _ *query) (any, error) { return m.Leafz(), nil }),
	"/metrics":                (*Handler).metrics,
	"/raftz":                  (*Handler).raftz,
	"/routez":                 jsonEndpoint(func(m *Monitor, q *query) (any, error) { return m.Routez(q.routez()), nil }),
	"/stacksz":                (*Handler).stacksz,
	"/streams":                (*Handler).dashboard,
	"/subscriptionsz":         jsonEndpoint(func(m *Monitor, q *query) (any, error) { return m.Subsz(q.subsz()) }),
	"/subsz":                  jsonEndpoint(func(m *Monitor, q *query) (any, error) { return m.Subsz(q.subsz()) }),
	"/varz":                   jsonEndpoint(func(m *Monitor, _ *query) (any, error) { return m.Varz(), nil }),
}

// Handler serves the reports of a [Monitor] over HTTP.
type Handler struct {
	*Monitor
	scrape    http.Handler // serves /metrics
	scheduler scheduler
	backlog   backlog
}

// NewHandler returns a handler that serves the reports of m.
func NewHandler(m *Monitor) *Handler { return &Handler{Monitor: m, scrape: newMetrics(m)} }

// schedule waits for the turn of r and calls f. It returns an error instead if r is canceled first.
func (h *Handler) schedule(r *http.Request, f func()) error {
	return h.scheduler.run(r.Context(), requestKey{hostOf(r), r.URL.Path}, f)
}

// hostOf returns the address that a request comes from, without the port.
func hostOf(r *http.Request) string {
	host, _, _ := net.SplitHostPort(r.RemoteAddr)
	return host
}

// ServeHTTP implements [http.Handler].
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	serve, ok := endpoints[r.URL.Path]
	if !ok {
		http.NotFound(w, r)
		return
	}
	if r.Method != http.MethodGet && r.Method != http.MethodHead {
		w.Header().Set("Allow", "GET, HEAD")
		http.Error(w, "only GET and HEAD are allowed", http.StatusMethodNotAllowed)
		return
	}
	h.requests[r.URL.Path].Add(1)
	serve(h, w, r)
}

// unavailable marks an error that is not the fault of the request.
type unavailable struct{ error }

// jsonEndpoint returns an endpoint that calls build with the request's parameters and sends the result as
// JSON.
func jsonEndpoint(build func(*Monitor, *query) (any, error)) endpoint {
	return func(h *Handler, w http.ResponseWriter, r *http.Request) {
		var body []byte
		status := http.StatusOK
		err := h.schedule(r, func() {
			q := &query{values: r.URL.Query()}
			result, err := build(h.Monitor, q)
			if q.err != nil {
				err = q.err // build saw only the valid parameters
			}
			if err == nil {
				body, err = json.MarshalIndent(result, "", "  ")
			}
			if err != nil {
				status, body = http.StatusBadRequest, []byte(err.Error())
			}
			if errors.As(err, new(unavailable)) {
				status = http.StatusServiceUnavailable
			}
		})
		if err != nil {
			return // the client disconnected
		}
		if status != http.StatusOK {
			http.Error(w, string(body), status)
			return
		}
		h.reply(w, r, http.StatusOK, body)
	}
}

// reply sends body as JSON.
func (h *Handler) reply(w http.ResponseWriter, r *http.Request, status int, body []byte) {
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Content-Type", "application/json")
	h.backlog.write(w, hostOf(r), status, body)
}
