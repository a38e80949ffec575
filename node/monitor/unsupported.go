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

// Jsz is the response of /jsz: JetStream is disabled.
type Jsz struct {
	Memory          int `json:"memory"`
	Storage         int `json:"storage"`
	ReservedMemory  int `json:"reserved_memory"`
	ReservedStorage int `json:"reserved_storage"`
	Accounts        int `json:"accounts"`
	HAAssets        int `json:"ha_assets"`
	API             struct {
		Level  int `json:"level"`
		Total  int `json:"total"`
		Errors int `json:"errors"`
	} `json:"api"`
	header
	Disabled bool `json:"disabled"`
	Config   struct {
		MaxMemory  int `json:"max_memory"`
		MaxStorage int `json:"max_storage"`
	} `json:"config"`
	Streams   int `json:"streams"`
	Consumers int `json:"consumers"`
	Messages  int `json:"messages"`
	Bytes     int `json:"bytes"`
	Total     int `json:"total"`
}

// Jsz reports that JetStream is disabled.
func (m *Monitor) Jsz() Jsz { return Jsz{header: m.header(), Disabled: true} }

func (h *Handler) raftz(w http.ResponseWriter, _ *http.Request) {
	http.Error(w, "this server has no Raft groups", http.StatusNotFound)
}
