package mesh

import (
	"net"
	"strings"
	"testing"

	"shoal/node/transport"
)

func TestOpenPort(t *testing.T) {
	t.Parallel()
	const joins, stays, forges = "Anyone who reaches port 6222 can join the cluster", "ossip stays on this machine", "Gossip is not encrypted"
	for _, tt := range []struct {
		name    string
		host    string
		cluster ClusterOptions
		local   bool     // gossip stays on this machine
		want    []string // parts of the warning
	}{
		{"on this machine", "127.0.0.1", ClusterOptions{}, false, nil},
		{"without a password", "0.0.0.0", ClusterOptions{}, true, []string{joins, stays}},
		{"without gossip", "::", ClusterOptions{NoGossip: true}, false, []string{joins}},
		{"with a password", "0.0.0.0", ClusterOptions{User: "u", Password: "p"}, false, nil},
		{"with certificates", "0.0.0.0", ClusterOptions{TLS: &transport.TLSOptions{}}, true, []string{stays}},
		{"with certificates and gossip", "0.0.0.0", ClusterOptions{TLS: &transport.TLSOptions{}, InsecureGossip: true}, false, []string{forges}},
	} {
		m := new(Mesh)
		m.opts.Store(&Options{Cluster: tt.cluster})
		m.members.local = tt.local
		text := m.openPortWarning(&net.TCPAddr{IP: net.ParseIP(tt.host), Port: 6222})
		if (text == "") != (tt.want == nil) {
			t.Errorf("%s: %q", tt.name, text)
		}
		for _, part := range tt.want {
			if !strings.Contains(text, part) {
				t.Errorf("%s: %q lacks %q", tt.name, text, part)
			}
		}
	}
}
