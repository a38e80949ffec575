package wire

import (
	"encoding/json"
	"fmt"
)

// ConnectOptions is the JSON of a CONNECT line, in which a client or a dialing server describes itself. Field
// names are case-insensitive.
type ConnectOptions struct {
	// Echo is false if a client does not want to receive its own messages.
	Echo bool `json:"echo"`
	// Verbose asks for +OK after every operation.
	Verbose bool `json:"verbose"`
	// Pedantic asks the server to validate published subjects.
	Pedantic bool `json:"pedantic"`
	// TLSRequired reflects the sender's configuration. Servers ignore it.
	TLSRequired bool `json:"tls_required"`

	// User and Pass, or Token, or NKey, JWT and Sig are the credentials.
	User  string `json:"user,omitempty"`
	Pass  string `json:"pass,omitempty"`
	Token string `json:"auth_token,omitempty"`
	NKey  string `json:"nkey,omitempty"`
	JWT   string `json:"jwt,omitempty"`
	Sig   string `json:"sig,omitempty"`
	// Account and NewAccount belong to an extension that no released server accepts.
	Account    string `json:"account,omitempty"`
	NewAccount bool   `json:"new_account,omitempty"`

	// Name, Lang and Version describe the client; a route has no Lang.
	Name    string `json:"name,omitempty"`
	Lang    string `json:"lang,omitempty"`
	Version string `json:"version,omitempty"`
	// Protocol is 1 if the client accepts INFO at any time, and 0 otherwise.
	Protocol int `json:"protocol,omitempty"`
	// Headers means that the sender supports HMSG.
	Headers bool `json:"headers,omitempty"`
	// NoResponders asks for a message with status 503 when a request has no subscriber.
	NoResponders bool `json:"no_responders,omitempty"`

	// Cluster is the name of a route's cluster.
	Cluster string `json:"cluster,omitempty"`
	// ClusterDynamic means that the cluster name is generated.
	ClusterDynamic bool `json:"cluster_dynamic,omitempty"`
	// Gateway is set by gateways, which are refused on the route port.
	Gateway string `json:"gateway,omitempty"`
	// LNOC, LNOCU and LN are as in [ServerInfo].
	LNOC  bool `json:"lnoc,omitempty"`
	LNOCU bool `json:"lnocu,omitempty"`
	LN    bool `json:"ln,omitempty"`
	// Shoal is [ShoalInfo.Proto] of a dialling shoal node.
	Shoal int `json:"shoal,omitempty"`
	// ShoalNonce and ShoalProof replace User and Pass between shoal nodes.
	ShoalNonce string `json:"shoal_nonce,omitempty"`
	ShoalProof string `json:"shoal_proof,omitempty"`
	// ShoalDialled is the dialed address, if it is known only from gossip. ShoalProof is bound to it.
	ShoalDialled string `json:"shoal_dialled,omitempty"`
}

// DefaultConnect holds a client's options before its first CONNECT, and the defaults for omitted fields.
var DefaultConnect = ConnectOptions{Echo: true, Verbose: true, Pedantic: true}

// Merge parses the argument of CONNECT into c. Omitted fields keep their values. After an error, c may be
// partly modified.
func (c *ConnectOptions) Merge(arg []byte) error {
	if err := json.Unmarshal(arg, c); err != nil {
		// A syntax error does not quote the input, so it leaks no secret.
		return &Error{Reason: "bad CONNECT: " + err.Error()}
	}
	return nil
}

// Append appends the whole CONNECT line to b.
func (c *ConnectOptions) Append(b []byte) []byte {
	text, err := json.Marshal(c)
	if err != nil {
		// Strings, numbers and booleans always marshal.
		panic(fmt.Sprintf("wire: marshal CONNECT: %v", err))
	}
	op := Op{Verb: Connect, Arg: text}
	return op.Append(b)
}

// Redacted returns a copy of c with its secrets masked, for logging.
func (c *ConnectOptions) Redacted() ConnectOptions {
	r := *c
	for _, secret := range []*string{&r.Pass, &r.Token, &r.JWT, &r.Sig, &r.ShoalNonce, &r.ShoalProof} {
		if *secret != "" {
			*secret = "[REDACTED]"
		}
	}
	return r
}
