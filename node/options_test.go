package node

import (
	"crypto/tls"
	"strings"
	"testing"
)

func TestValidate(t *testing.T) {
	t.Parallel()
	tests := []struct {
		opts Options
		want string // part of the error, or empty
	}{
		{Options{}, ""},
		{Options{Port: 99999}, "port: 99999"},
		{Options{Port: -2}, "port: -2"},
		{Options{MaxPayload: 100, MaxPending: 99}, "max_payload"},
		{Options{MaxSubscriptionTokens: 256}, "max_subscription_tokens"},
		{Options{MaxControlLine: -1}, "max_control_line"},
		{Options{ClientAdvertise: "host:port"}, "client_advertise"},
		{Options{ClientAdvertise: ":0"}, "client_advertise"},
		{Options{ClientAdvertise: "host"}, ""},
		{Options{ClientAdvertise: "[::1]:4222"}, ""},
		{Options{ClientAdvertise: "[::1]"}, ""},
		{Options{ClientAdvertise: "[::1"}, "client_advertise"},
	}
	for _, test := range tests {
		err := test.opts.Validate()
		if test.want == "" && err != nil || test.want != "" && (err == nil || !strings.Contains(err.Error(), test.want)) {
			t.Errorf("%+v: got %v, want %q", test.opts, err, test.want)
		}
	}
}

func TestAccountErrors(t *testing.T) {
	t.Parallel()
	for _, tt := range []struct {
		name     string
		accounts []AccountOptions
		want     string
	}{
		{"no name", []AccountOptions{{}}, "no name"},
		{"twice", []AccountOptions{{Name: "A"}, {Name: "A"}}, `two called "A"`},
		{"blank", []AccountOptions{{Name: "BANK x"}}, `account "BANK x": a name has no blanks`},
		{"line end", []AccountOptions{{Name: "BANK\n"}}, `account "BANK\n": a name has no blanks`},
		{"all accounts", []AccountOptions{{Name: "PING"}}, `account "PING": that stands for all accounts`},
		{"export with a blank", []AccountOptions{{Name: "A", Exports: []Export{{Subject: "x y"}}}}, `account "A": export of "x y": that is not a subject`},
		{"import with a blank", []AccountOptions{
			{Name: "A", Exports: []Export{{Subject: ">"}}}, {Name: "B", Imports: []Import{{Account: "A", Subject: "x y"}}},
		}, `"x y" is not a subject`},
		{"import to a blank", []AccountOptions{
			{Name: "A", Exports: []Export{{Subject: ">"}}}, {Name: "B", Imports: []Import{{Account: "A", Subject: "x", To: "y z"}}},
		}, `"y z" is not a subject`},
		{"mapping to a blank", []AccountOptions{
			{Name: "A", Mappings: []Mapping{{Subject: "x", Destinations: []MappedTo{{Subject: "y z", Weight: 100}}}}},
		}, `"y z" is not a subject`},
		{"unknown", []AccountOptions{{Name: "A", Imports: []Import{{Account: "B", Subject: "x"}}}}, `no account "B"`},
		{"not exported", []AccountOptions{{Name: "A", Imports: []Import{{Account: "B", Subject: "x"}}}, {Name: "B"}}, "exports no such stream"},
		{"other kind", []AccountOptions{{Name: "A", Imports: []Import{{Account: "B", Subject: "x", Service: true}}}, {Name: "B", Exports: []Export{{Subject: "x"}}}}, "exports no such service"},
		{"private", []AccountOptions{{Name: "A", Imports: []Import{{Account: "B", Subject: "x"}}}, {Name: "B", Exports: []Export{{Subject: "x", Accounts: []string{}}}}}, "does not export"},
		{"token", []AccountOptions{{Name: "A", Imports: []Import{{Account: "B", Subject: "x.C"}}}, {Name: "B", Exports: []Export{{Subject: "x.*", TokenPosition: 2}}}}, "does not export"},
		{"cycle", []AccountOptions{
			{Name: "A", Imports: []Import{{Account: "B", Subject: "x"}}, Exports: []Export{{Subject: "x"}}},
			{Name: "B", Imports: []Import{{Account: "A", Subject: "x"}}, Exports: []Export{{Subject: "x"}}},
		}, "comes from itself"},
		{"weights", []AccountOptions{{Name: "A", Mappings: []Mapping{{Subject: "x", Destinations: []MappedTo{{Subject: "y", Weight: 60}, {Subject: "z", Weight: 60}}}}}}, "more than 100"},
		{"traced to a pattern", []AccountOptions{{Name: "A", TraceDest: "a.>"}}, `cannot be traced to "a.>"`},
		{"traced too often", []AccountOptions{{Name: "A", TraceDest: "a", TraceSampling: 101}}, "101 percent"},
		{"traced stream", []AccountOptions{{Name: "A", Exports: []Export{{Subject: "x", AllowTrace: true}}}}, "only a service"},
		{"traced service", []AccountOptions{
			{Name: "A", Imports: []Import{{Account: "B", Subject: "x", Service: true, AllowTrace: true}}},
			{Name: "B", Exports: []Export{{Subject: "x", Service: true}}},
		}, "only of a stream"},
		{"stream twice", []AccountOptions{
			{Name: "A", Imports: []Import{{Account: "B", Subject: "x"}, {Account: "B", Subject: "x", To: "y"}}},
			{Name: "B", Exports: []Export{{Subject: "x"}}},
		}, `import of "x": it is there twice`},
		{"services of one subject", []AccountOptions{
			{Name: "A", Imports: []Import{{Account: "B", Subject: "x", Service: true}, {Account: "B", Subject: "y", To: "x", Service: true}}},
			{Name: "B", Exports: []Export{{Subject: "*", Service: true}}},
		}, `import of "y": another service of account "B" has the subject "x" already`},
		{"subject", []AccountOptions{{Name: "A", Exports: []Export{{Subject: "x..y"}}}}, "not a subject"},
	} {
		_, err := New(Options{Accounts: tt.accounts})
		if err == nil || !strings.Contains(err.Error(), tt.want) {
			t.Errorf("%s: %v, want %q", tt.name, err, tt.want)
		}
	}
}

func TestWebSocketOptions(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		opts WebSocketOptions
		want string
	}{
		{WebSocketOptions{Port: 80}, "websocket tls: there is no certificate; configure one, or no_tls to serve clients in clear"},
		{WebSocketOptions{Port: 80, TLS: &TLSOptions{Config: func() *tls.Config { return nil }, RateLimit: 1}},
			"websocket tls: connection_rate_limit is for the client port, leave it out"},
		{WebSocketOptions{NoTLS: true}, "websocket port: 0 is not a port, use 1 to 65535, or -1 for a random one"},
		{WebSocketOptions{NoTLS: true, Port: 80, Advertise: "a:b"}, `websocket advertise: "b" is not a port`},
		{WebSocketOptions{NoTLS: true, Port: 80, HandshakeTimeout: -1}, "websocket handshake_timeout: -1ns is negative"},
		{WebSocketOptions{NoTLS: true, Port: 80, AllowedOrigins: []string{"example.com"}},
			`websocket allowed_origins: "example.com" is not an origin, write it like https://example.com`},
		{WebSocketOptions{NoTLS: true, Port: 80, AllowedOrigins: []string{"https://a/b"}},
			`websocket allowed_origins: "https://a/b" is more than an origin, give only the scheme, host and port`},
		{WebSocketOptions{NoTLS: true, Port: 80, Headers: map[string]string{"a b": "c"}},
			`websocket headers: "a b" is not the name of a header`},
		{WebSocketOptions{NoTLS: true, Port: 80, Headers: map[string]string{"a": "b\r\nc: d"}},
			"websocket headers: the value of a has characters that a header cannot have"},
		{WebSocketOptions{NoTLS: true, Port: 80, Headers: map[string]string{"sec-websocket-accept": "c"}},
			"websocket headers: Sec-Websocket-Accept belongs to the protocol, leave it out"},
	} {
		if err := (Options{WebSocket: &test.opts}).Validate(); err == nil || err.Error() != test.want {
			t.Errorf("%+v: %v, want %s", test.opts, err, test.want)
		}
	}
}
