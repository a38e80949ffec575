package wire

import (
	"encoding/json"
	"fmt"
)

// ServerInfo is the JSON of an INFO line, in which a server describes itself to a client or a peer. The field
// order matches nats-server's output.
type ServerInfo struct {
	// ID identifies the process; it is new at every start.
	ID string `json:"server_id"`
	// Name is the server's display name. It may equal ID if no name is configured.
	Name string `json:"server_name"`
	// Version is a semantic version. Clients use it to enable features.
	Version string `json:"version"`
	// Proto is the protocol level: towards clients 1, between servers up to 3.
	Proto int `json:"proto"`
	// GitCommit is the commit that the server was built from.
	GitCommit string `json:"git_commit,omitempty"`
	// Go is the version of the Go toolchain.
	Go string `json:"go"`
	// Host is the sender's listen address or advertised address.
	Host string `json:"host"`
	// Port is the port that goes with Host.
	Port int `json:"port"`
	// Headers means that the sender supports HPUB and HMSG.
	Headers bool `json:"headers"`
	// AuthRequired means that CONNECT must carry credentials.
	AuthRequired bool `json:"auth_required,omitempty"`
	// TLSRequired means that the client must start a TLS handshake after this line.
	TLSRequired bool `json:"tls_required,omitempty"`
	// TLSVerify means that the client must present a certificate.
	TLSVerify bool `json:"tls_verify,omitempty"`
	// TLSAvailable means that the client may start a TLS handshake after this line.
	TLSAvailable bool `json:"tls_available,omitempty"`
	// MaxPayload is the largest message in bytes, headers included.
	MaxPayload int `json:"max_payload"`
	// JetStream means that the sender stores streams.
	JetStream bool `json:"jetstream,omitempty"`
	// IP is the URL under which a server can be reached, filled in by the server that gossips it.
	IP string `json:"ip,omitempty"`
	// ClientID is the number of the client's connection.
	ClientID uint64 `json:"client_id,omitempty"`
	// ClientIP is the client's address as the server sees it.
	ClientIP string `json:"client_ip,omitempty"`
	// Nonce is the challenge that a client signs with its nkey.
	Nonce string `json:"nonce,omitempty"`
	// Cluster is the name of the sender's cluster.
	Cluster string `json:"cluster,omitempty"`
	// ClusterDynamic means that the cluster name is generated and may be replaced by a configured name.
	ClusterDynamic bool `json:"cluster_dynamic,omitempty"`
	// Domain is the JetStream domain of the sender.
	Domain string `json:"domain,omitempty"`
	// ConnectURLs are the host:port of the cluster's client listeners, the sender's own first.
	ConnectURLs []string `json:"connect_urls,omitempty"`
	// WSConnectURLs is like ConnectURLs for the WebSocket listeners.
	WSConnectURLs []string `json:"ws_connect_urls,omitempty"`
	// LameDuck means that the sender is about to shut down.
	LameDuck bool `json:"ldm,omitempty"`
	// Compression is the route compression that the sender offers.
	Compression string `json:"compression,omitempty"`
	// ConnectInfo marks the INFO that follows the first PONG.
	ConnectInfo bool `json:"connect_info,omitempty"`
	// RemoteAccount is the account that the client was bound to.
	RemoteAccount string `json:"remote_account,omitempty"`
	// AccountIsSystem means that RemoteAccount is the system account.
	AccountIsSystem bool `json:"acc_is_sys,omitempty"`
	// APILevel is the level of the JetStream API that the sender implements.
	APILevel int `json:"api_lvl,omitempty"`

	// Import and Export are the permissions of a route.
	Import *SubjectPermission `json:"import,omitempty"`
	Export *SubjectPermission `json:"export,omitempty"`
	// LNOC, LNOCU and LN announce support for leaf node operations: LNOC for LMSG and LS+ with an origin,
	// LNOCU for LS- with an origin, and LN for both with leaf nodes that have no cluster.
	LNOC  bool `json:"lnoc,omitempty"`
	LNOCU bool `json:"lnocu,omitempty"`
	LN    bool `json:"ln,omitempty"`
	// RoutePoolSize is the number of connections per peer. 0 means one connection without pooling.
	RoutePoolSize int `json:"route_pool_size,omitempty"`
	// RoutePoolIdx is the number of this connection in the dialler's pool.
	RoutePoolIdx int `json:"route_pool_idx,omitempty"`
	// RouteAccount is the only account that this connection is for.
	RouteAccount string `json:"route_account,omitempty"`
	// RouteAccReqID marks the handshake for an account that becomes dedicated.
	RouteAccReqID string `json:"route_acc_add_reqid,omitempty"`
	// GossipMode controls whether the receiver forwards this INFO to its peers.
	GossipMode int `json:"gossip_mode,omitempty"`
	// Gateway is the sender's gateway name; such an INFO is not about routes.
	Gateway string `json:"gateway,omitempty"`

	// Shoal holds the extensions between shoal nodes. nats-server ignores it.
	Shoal *ShoalInfo `json:"shoal,omitempty"`
}

// ShoalInfo extends the INFO between servers. Its presence identifies a shoal node.
type ShoalInfo struct {
	// Proto is the version of shoal's extensions to the route protocol, at least 1.
	Proto int `json:"proto"`
	// Name is the display name of a sender without a configured name. ServerInfo.Name then holds its ID.
	Name string `json:"name,omitempty"`
	// ClusterConfigured means that the cluster name is configured, possibly on another node.
	ClusterConfigured bool `json:"fixed_name,omitempty"`
	// Gossip is the version of gossip that the sender speaks at the same address, 0 if it does not gossip.
	Gossip int `json:"gossip_version,omitempty"`
	// GossipEncrypted means that the sender encrypts gossip.
	GossipEncrypted bool `json:"gossip_sealed,omitempty"`
	// Started is the sender's start time in Unix milliseconds. If two servers have the same name, the older
	// server stays.
	Started int64 `json:"started,omitempty"`
	// Leaving means that the sender is about to stop and will not come back under this ID.
	Leaving bool `json:"leaving,omitempty"`
	// Draining means that the sender sends its clients to other servers. A drain can be canceled.
	Draining bool `json:"draining,omitempty"`
	// Nonce is the challenge with which a dialing shoal node proves that it knows the password. Proof, in the
	// second INFO, proves that the sender knows it too.
	Nonce string `json:"nonce,omitempty"`
	Proof string `json:"proof,omitempty"`
}

// SubjectPermission lists subjects that are allowed and denied.
type SubjectPermission struct {
	Allow []string `json:"allow,omitempty"`
	Deny  []string `json:"deny,omitempty"`
}

// Append appends the whole INFO line to b.
func (i *ServerInfo) Append(b []byte) []byte {
	text, err := json.Marshal(i)
	if err != nil {
		// Strings, numbers and booleans always marshal.
		panic(fmt.Sprintf("wire: marshal INFO: %v", err))
	}
	op := Op{Verb: Info, Arg: text}
	return op.Append(b)
}

// ParseInfo reads the argument of INFO. Unknown fields are ignored.
func ParseInfo(arg []byte) (*ServerInfo, error) {
	var i ServerInfo
	if err := json.Unmarshal(arg, &i); err != nil {
		return nil, &Error{Reason: "bad INFO: " + err.Error()}
	}
	return &i, nil
}
