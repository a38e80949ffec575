package monitor

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
)

// HealthzOptions are the parameters of /healthz.
type HealthzOptions struct {
	// Alive checks only that the process responds, so a lame duck passes too. Its JSON name is the parameter
	// that liveness probes of NATS servers use to avoid needless restarts.
	Alive bool `json:"js-enabled-only,omitempty"`
	// ServerOnly skips all checks of streams, and MetaOnly those of replicas and of the next three fields.
	ServerOnly bool `json:"js-server-only,omitempty"`
	MetaOnly   bool `json:"js-meta-only,omitempty"`
	// Account, Stream and Consumer must exist if the server stores streams.
	Account  string `json:"account,omitempty"`
	Stream   string `json:"stream,omitempty"`
	Consumer string `json:"consumer,omitempty"`
	// Details asks for a list of errors.
	Details bool `json:"details,omitempty"`
	// MinPeers is the number of peers that must be responsive and have synchronized their interest.
	MinPeers int `json:"min-peers,omitempty"`
}

// Healthz is the response of /healthz.
type Healthz struct {
	Status     string        `json:"status"` // ok, unavailable or error
	StatusCode int           `json:"status_code,omitempty"`
	Error      string        `json:"error,omitempty"`
	Errors     []HealthError `json:"errors,omitempty"`
	// Warning describes problems that need attention although the node is healthy.
	Warning string `json:"warning,omitempty"`
}

// HealthError describes a failed check.
type HealthError struct {
	Type     string `json:"type"`
	Account  string `json:"account,omitempty"`
	Stream   string `json:"stream,omitempty"`
	Consumer string `json:"consumer,omitempty"`
	Error    string `json:"error,omitempty"`
}

// Healthz reports whether the node is ready for clients.
func (m *Monitor) Healthz(o HealthzOptions) Healthz {
	code, kind := http.StatusServiceUnavailable, "CONNECTION"
	var err error
	switch {
	case o.Stream != "" && o.Account == "":
		code, kind, err = http.StatusBadRequest, "BAD_REQUEST", errors.New("stream: needs account as well")
	case o.Consumer != "" && o.Stream == "":
		code, kind, err = http.StatusBadRequest, "BAD_REQUEST", errors.New("consumer: needs stream as well")
	case o.MinPeers < 0:
		code, kind, err = http.StatusBadRequest, "BAD_REQUEST", fmt.Errorf("min-peers: %d is negative", o.MinPeers)
	case o.Alive:
	default:
		if err = m.source.Healthy(); err == nil {
			err = m.checkPeers(o.MinPeers)
		}
	}
	var failed *HealthError
	if err != nil {
		failed = &HealthError{Type: kind, Error: err.Error()}
	} else if !o.Alive {
		code, failed = m.checkStreams(&o)
	}
	if failed == nil {
		z := Healthz{Status: "ok", StatusCode: http.StatusOK}
		if !o.Alive {
			z.Warning = strings.Join(m.warnings(), "; ")
		}
		return z
	}
	z := Healthz{Status: "unavailable", StatusCode: code, Error: failed.Error}
	if code == http.StatusBadRequest || code == http.StatusNotFound && o.Details {
		z.Status = "error"
	}
	if o.Details {
		z.Error, z.Errors = "", []HealthError{*failed}
	}
	return z
}

// warnings returns the problems that need an operator's attention.
func (m *Monitor) warnings() (texts []string) {
	n := m.source.Node()
	if reason := n.Alone(); reason != "" {
		texts = append(texts, "the server is alone: "+reason)
	}
	for _, w := range slices.Concat(n.Warnings(), m.storeWarnings()) {
		texts = append(texts, w.Text)
	}
	return texts
}

// checkPeers returns an error unless the node knows the interest of all peers that existed at its start, and
// has working routes to at least the given number of peers.
func (m *Monitor) checkPeers(peers int) error {
	n := m.source.Node()
	if !n.Ready() {
		return errors.New("the server does not know yet what its peers subscribe to")
	}
	if peers == 0 {
		return nil
	}
	complete := make(map[string]bool)
	for _, r := range n.Routes() {
		known, ok := complete[r.RemoteID]
		complete[r.RemoteID] = r.Synchronized && r.Silent.IsZero() && (known || !ok)
	}
	have := 0
	for _, ok := range complete {
		if ok {
			have++
		}
	}
	if reason := n.Alone(); reason != "" {
		return errors.New("the server is alone: " + reason)
	}
	if have < peers {
		return fmt.Errorf("the server has working routes to %d peers, fewer than %d", have, peers)
	}
	return nil
}

func (h *Handler) healthz(w http.ResponseWriter, r *http.Request) {
	q := &query{values: r.URL.Query()}
	o := q.healthz()
	if q.err != nil {
		http.Error(w, q.err.Error(), http.StatusBadRequest)
		return
	}
	h.awaitStreams(&o)
	z := h.Healthz(o)
	code := z.StatusCode
	z.StatusCode = 0 // sent as the HTTP status instead
	body, err := json.Marshal(z)
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	h.reply(w, r, code, body)
}
