package precheck

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/nats-io/nkeys"

	"shoal/command/console"
	"shoal/node"
)

// usage collects what running servers use.
type usage struct {
	report                  *report
	servers, clients, peers int
	versions                map[string]bool
	configured              map[string][]string // names of servers by missing feature
	users                   map[string][]string // by missing feature
	streams                 map[string]uint64   // sizes by name and account
	consumers               map[[2]string]bool  // by stream and name
}

func newUsage(r *report) *usage {
	return &usage{
		report: r, versions: make(map[string]bool), configured: make(map[string][]string), users: make(map[string][]string),
		streams: make(map[string]uint64), consumers: make(map[[2]string]bool),
	}
}

// varz holds the needed fields of the page with that name.
type varz struct {
	ID                             string `json:"server_id"`
	Name                           string `json:"server_name"`
	Version                        string
	Shoal                          string `json:"shoal_version"`
	Connections, Remotes           int
	Auth                           bool     `json:"auth_required"`
	TLS                            bool     `json:"tls_required"`
	OCSP                           bool     `json:"tls_ocsp_peer_verify"`
	Operators                      []string `json:"trusted_operators_jwt"`
	Proxies                        struct{ Trusted []any }
	JetStream                      struct{ Config *struct{} }
	Gateway, Leaf, MQTT, WebSocket struct {
		Port    int
		Remotes []any
	}
}

// addServer asks one server.
func (u *usage) addServer(ask askFunc) error {
	var v varz
	if err := ask("varz", nil, &v); err != nil {
		return err
	}
	if v.ID == "" {
		return errors.New("varz has no server_id")
	}
	name, r := shortName(cmp.Or(v.Name, v.ID)), u.report
	u.servers, u.clients, u.peers = u.servers+1, u.clients+v.Connections, v.Remotes
	if v.Shoal != "" {
		u.versions["shoal "+v.Shoal] = true
	} else {
		u.versions["nats-server "+v.Version] = true
	}
	r.addWorking("core NATS", true)
	r.addWorking("clustering", v.Remotes > 0)
	r.addWorking("JetStream", v.JetStream.Config != nil)
	r.addWorking("TLS", v.TLS)
	r.addWorking("WebSocket", v.WebSocket.Port != 0)
	if v.Shoal != "" {
		return nil
	}
	server := func(askFunc) ([]string, error) { return []string{"the clients of " + name}, nil }
	for _, feature := range []struct {
		name       string
		configured bool
		users      func(askFunc) ([]string, error)
	}{
		{leafNodes, v.Leaf.Port != 0 || len(v.Leaf.Remotes) > 0, leafUsers},
		{gateways, v.Gateway.Port != 0, gatewayUsers},
		{mqtt, v.MQTT.Port != 0, mqttUsers},
		{operators, len(v.Operators) > 0, server},
		{"OCSP", v.OCSP, server},
		{"trusted proxies", len(v.Proxies.Trusted) > 0, server},
		{callouts, v.Auth, calloutServices},
	} {
		if !feature.configured {
			continue
		}
		users, err := feature.users(ask)
		if err != nil {
			return err
		}
		if feature.name != callouts || len(users) > 0 { // only its service reveals a callout
			u.configured[feature.name] = append(u.configured[feature.name], name)
			u.users[feature.name] = append(u.users[feature.name], users...)
		}
	}
	if v.JetStream.Config == nil {
		return nil
	}
	return u.addStreams(ask, v.Version)
}

// finish completes the report.
func (u *usage) finish() {
	r := u.report
	r.subject = fmt.Sprintf("%s (%s), %s", console.Plural(u.servers, "server"),
		strings.Join(slices.Sorted(maps.Keys(u.versions)), ", "), console.Plural(max(0, u.clients), "client"))
	if r.streams = len(u.streams) > 0; r.streams {
		var size uint64
		for _, bytes := range u.streams {
			size += bytes
		}
		r.subject += fmt.Sprintf(", %s with %s, %s", console.Plural(len(u.streams), "stream"), console.FormatBytes(size),
			console.Plural(len(u.consumers), "consumer"))
	}
	for _, feature := range slices.Sorted(maps.Keys(u.configured)) {
		users := u.users[feature]
		if len(users) == 0 {
			for _, server := range u.configured[feature] {
				users = append(users, server+" (configured, but unused right now)")
			}
		}
		r.addMissing(feature, users...)
	}
	if !strings.Contains(r.subject, "nats-server") && !r.incomplete {
		r.add(next, "Nothing, these servers already run shoal")
		return
	}
	r.add(unchecked, "Settings that servers do not reveal, such as the encryption of streams. Check the configuration file too")
	r.addSteps(replaceServers, besideServers)
	if r.streams {
		r.add(next, "Streams to copy", slices.Collect(maps.Keys(u.streams))...)
	}
}

// shortName shortens the key that stands for an unnamed server or account.
func shortName(name string) string {
	if nkeys.IsValidPublicKey(name) {
		return name[:min(len(name), 8)] + "…"
	}
	return name
}

// inAccount adds the account to a name, unless it is the default one.
func inAccount(name, account string) string {
	if account == "" || account == node.GlobalAccount {
		return name
	}
	return name + " (account " + shortName(account) + ")"
}

// connection describes a client or a leaf node. It has no field for the user, where old servers show tokens.
type connection struct {
	Name, IP, Account, Type string
	MQTTClient              string `json:"mqtt_client"`
}

func (c connection) String() string {
	if name := cmp.Or(c.MQTTClient, c.Name); name != "" {
		return inAccount(shortName(name)+" at "+c.IP, c.Account)
	}
	return inAccount(c.IP, c.Account)
}

func leafUsers(ask askFunc) (users []string, err error) {
	var page struct{ Leafs []connection }
	err = ask("leafz", nil, &page)
	for _, leaf := range page.Leafs {
		users = append(users, leaf.String())
	}
	return users, err
}

func gatewayUsers(ask askFunc) (users []string, err error) {
	var page struct {
		Name     string
		Outbound map[string]struct{} `json:"outbound_gateways"`
	}
	err = ask("gatewayz", nil, &page)
	for name := range page.Outbound {
		users = append(users, "cluster "+page.Name, "cluster "+name)
	}
	return users, err
}

func mqttUsers(ask askFunc) (users []string, _ error) {
	const perPage, maxClients = 1024, 1 << 22
	for offset, total := 0, 1; offset < min(total, maxClients); offset += perPage {
		var page struct {
			Total       int
			Connections []connection
		}
		if err := ask("connz", map[string]any{"auth": true, "offset": offset, "limit": perPage}, &page); err != nil {
			return nil, err
		}
		for _, c := range page.Connections {
			if c.Type == "mqtt" || c.MQTTClient != "" {
				users = append(users, c.String())
			}
		}
		total = page.Total
	}
	return users, nil
}

// calloutServices returns the clients that answer the server's requests about logins.
func calloutServices(ask askFunc) (users []string, _ error) {
	const subject = "$SYS.REQ.USER.AUTH"
	var subscriptions struct {
		List []struct {
			Subject string
			CID     uint64
		} `json:"subscriptions_list"`
	}
	if err := ask("subsz", map[string]any{"subscriptions": true, "test": subject}, &subscriptions); err != nil {
		return nil, err
	}
	for _, s := range subscriptions.List {
		if s.Subject != subject {
			continue
		}
		var page struct{ Connections []connection }
		if err := ask("connz", map[string]any{"auth": true, "cid": s.CID}, &page); err != nil {
			return nil, err
		}
		for _, c := range page.Connections {
			users = append(users, c.String())
		}
	}
	return users, nil
}
