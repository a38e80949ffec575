package monitor

import "net/http"

// Unsupported features have empty responses, because monitoring tools request them anyway.

// Leafz is the response of /leafz: there are no leaf nodes.
type Leafz struct {
	header
	NumLeafs int        `json:"leafnodes"`
	Leafs    []struct{} `json:"leafs"`
}

// Leafz reports that there are no leaf nodes.
func (m *Monitor) Leafz() Leafz { return Leafz{header: m.header(), Leafs: []struct{}{}} }

// Gatewayz is the response of /gatewayz: there are no gateways.
type Gatewayz struct {
	header
	Outbound struct{} `json:"outbound_gateways"`
	Inbound  struct{} `json:"inbound_gateways"`
}

// Gatewayz reports that there are no gateways.
func (m *Monitor) Gatewayz() Gatewayz { return Gatewayz{header: m.header()} }

func (h *Handler) raftz(w http.ResponseWriter, _ *http.Request) {
	http.Error(w, "/jsz?raft=1 shows the raft groups of shoal", http.StatusNotFound)
}
