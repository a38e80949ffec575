package mesh

import (
	"net"
	"net/url"
	"runtime"
	"strconv"

	"shoal/node/pubsub"
	"shoal/wire"
)

// shoalProto is [wire.ShoalInfo.Proto] of this version.
const shoalProto = 5

// routeProto is the route protocol version of a server that cannot trace messages.
const routeProto = 2

// routeInfo returns this server's INFO for r. r is nil if the peer is not known yet.
func (m *Mesh) routeInfo(r *route) *wire.ServerInfo {
	name, fixed := m.cluster.get()
	opts := &m.options().Cluster
	draining, lameDuck, tracing := m.host.Status()
	info := &wire.ServerInfo{
		ID:             m.id,
		Name:           m.name,
		Version:        m.options().ProtocolVersion,
		Proto:          routeProto,
		Go:             runtime.Version(),
		Host:           m.routeHost,
		Port:           m.routePort,
		Headers:        true,
		AuthRequired:   opts.requiresPassword(),
		TLSRequired:    opts.TLS != nil,
		TLSVerify:      opts.TLS != nil,
		MaxPayload:     m.options().MaxPayload,
		Cluster:        name,
		ClusterDynamic: !fixed,
		LNOC:           true,
		LNOCU:          true,
		LN:             true,
		LameDuck:       lameDuck,
		JetStream:      m.options().JetStream,
		Shoal: &wire.ShoalInfo{Proto: shoalProto, ClusterConfigured: fixed, Gossip: m.members.version(),
			GossipEncrypted: m.members.encrypted,
			Draining:        draining, Started: m.start.UnixMilli()},
	}
	if m.options().ServerName == "" {
		info.Shoal.Name = m.host.Name()
	}
	info.Import, info.Export = opts.Permissions.Announced()
	if tracing {
		info.Proto = pubsub.TraceProto
	}
	if opts.Advertise != "" {
		info.IP = "nats-route://" + net.JoinHostPort(m.routeHost, strconv.Itoa(m.routePort)) + "/"
	}
	// Only shoal peers see a drain, because a nats-server would not take the addresses back afterwards.
	if away := draining && r != nil && r.isShoal; !opts.NoAdvertise && !away {
		info.ConnectURLs, info.WSConnectURLs = m.host.ClientURLs()
	}
	if opts.Compression != CompressionOff {
		info.Compression = opts.Compression
	}
	info.RoutePoolSize = opts.PoolSize
	if r != nil && r.attempt != nil {
		info.GossipMode = r.attempt.mode
		info.RoutePoolIdx = r.attempt.poolIndex
		info.Compression = r.compression
	}
	return info
}

// routeConnect returns the CONNECT that introduces the node to a peer, without credentials.
func (m *Mesh) routeConnect() *wire.ConnectOptions {
	name, fixed := m.cluster.get()
	return &wire.ConnectOptions{
		Echo:           true,
		Name:           m.id,
		Headers:        true,
		TLSRequired:    m.options().Cluster.TLS != nil,
		Cluster:        name,
		ClusterDynamic: !fixed,
		LNOC:           true,
		LNOCU:          true,
		LN:             true,
		Shoal:          shoalProto,
	}
}

// Announce sends a new INFO to all shoal peers. nats-server would ignore it.
func (m *Mesh) Announce() {
	for _, r := range m.routes.perPeer() {
		if isShoal(r.peer()) {
			r.SendLine(r.mesh.routeInfo(r).Append(nil))
		}
	}
}

// withoutProof returns a copy of info without nonces and proof.
func withoutProof(info *wire.ServerInfo) wire.ServerInfo {
	c := *info
	c.Nonce = ""
	if c.Shoal != nil {
		c.Shoal = new(*c.Shoal)
		c.Shoal.Nonce, c.Shoal.Proof = "", ""
	}
	return c
}

// address returns the peer's cluster address: the advertised one, or else the remote IP address with the port
// from INFO.
func (r *route) address() (host string, port int) { return routeAddressOf(r.peer(), r.IP()) }

// hostport returns the peer's cluster address as host:port.
func (r *route) hostport() string {
	host, port := r.address()
	return net.JoinHostPort(host, strconv.Itoa(port))
}

// url returns the peer's cluster address in the form for INFO.
func (r *route) url() string { return "nats-route://" + r.hostport() + "/" }

// routeAddressOf returns the cluster address that info advertises, or else defaultHost with the port from
// info.
func routeAddressOf(info *wire.ServerInfo, defaultHost string) (host string, port int) {
	if u, err := url.Parse(info.IP); err == nil && u.Port() != "" {
		port, _ := strconv.Atoi(u.Port())
		return u.Hostname(), port
	}
	return defaultHost, info.Port
}
