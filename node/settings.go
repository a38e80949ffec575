package node

import "strconv"

// settings returns the settings that should be equal on all servers of a cluster.
func (n *Node) settings() map[string]map[string]string {
	o, c := n.options(), &n.options().Cluster
	onOff := func(on bool) string {
		if on {
			return "on"
		}
		return "off"
	}
	return map[string]map[string]string{
		"version": {"version": Version},
		"limits": {
			"max_connections":         strconv.Itoa(o.MaxConnections),
			"max_subscriptions":       strconv.Itoa(o.MaxSubscriptions),
			"max_subscription_tokens": strconv.Itoa(o.MaxSubscriptionTokens),
			"max_control_line":        strconv.Itoa(o.MaxControlLine),
			"max_payload":             strconv.Itoa(o.MaxPayload),
			"max_pending":             strconv.Itoa(o.MaxPending),
			"ping_interval":           o.PingInterval.String(),
			"ping_max":                strconv.Itoa(o.MaxPingsOut),
		},
		"auth": {"authentication of clients": onOff(o.Authenticator != nil)},
		"cluster": {
			"authentication of routes": onOff(c.User != "" || c.Password != ""),
			"gossip_profile":           c.GossipProfile.String(),
			"pool_size":                strconv.Itoa(c.PoolSize),
			"compression":              c.Compression,
			"no_advertise":             onOff(c.NoAdvertise),
		},
		"flags": {
			"no_header_support":      onOff(o.NoHeaders),
			"no_fast_producer_stall": onOff(o.NoFastProducerStall),
		},
	}
}
