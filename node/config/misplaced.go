package config

import (
	"slices"
	"strings"

	"github.com/nats-io/nats-server/v2/conf"
)

// blockNames lists the blocks to search for a misplaced key, in order of preference. "" is the top level.
var blockNames = []string{"", "tls", "authorization", "cluster", "cluster.gossip", "cluster.authorization", "websocket"}

// misplacedHint returns a hint that names the block where key is valid, or "" if there is none.
func misplacedHint(key string) string {
	values, err := conf.Parse("tls {}, authorization {}, cluster { gossip {}, authorization {} }, websocket {}")
	if err != nil {
		return ""
	}
	s := Default()
	s.keys = make(map[string]Position)
	l := newLoader(s)
	file := unwrap(values, Position{})
	l.server(l.block(&file, "")) // a dry run collects the valid keys of each block
	for _, name := range blockNames {
		switch {
		case !slices.Contains(l.known[strings.TrimPrefix(name+".", ".")], key):
		case name == "":
			return ", it belongs at the top level"
		default:
			return ", it belongs in the block " + name
		}
	}
	return ""
}
