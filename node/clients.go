package node

import (
	"crypto/tls"
	"net"
	"strconv"

	"shoal/node/auth"
	"shoal/node/clients"
	"shoal/node/transport"
	"shoal/streams/api"
	"shoal/wire"
)

// clientOptions returns the part of o that the server for clients needs.
func (o *Options) clientOptions(t tuning) clients.Options {
	return clients.Options{
		Host:             o.Host,
		Port:             o.Port,
		Advertise:        o.ClientAdvertise,
		NoAdvertise:      o.Cluster.NoAdvertise,
		TLS:              o.TLS,
		ProxyProtocol:    o.ProxyProtocol,
		WebSocket:        o.WebSocket,
		Authenticator:    o.Authenticator,
		AuthTimeout:      o.AuthTimeout,
		LoginLimiter:     t.loginLimiter,
		FirstPing:        t.firstPing,
		PingInterval:     o.PingInterval,
		MaxPingsOut:      o.MaxPingsOut,
		MaxConnections:   o.maxClients(),
		MinWebRequests:   o.reservedFiles(),
		MaxClosedClients: o.MaxClosedClients,
		MaxPayload:       o.MaxPayload,
		NoHeaders:        o.NoHeaders,
		SystemAccount:    o.SystemAccount,
		Logger:           o.Logger,
	}
}

// clientHost implements [clients.Host].
type clientHost struct{ n *Node }

func (h clientHost) Info() wire.ServerInfo {
	n := h.n
	info := wire.ServerInfo{ID: n.id, Name: n.Name(), Version: ProtocolVersion, LameDuck: n.isSendingAway()}
	info.JetStream, info.Domain, info.APILevel = n.streams.isActive(), n.options().JetStream.Domain, api.Level
	if n.options().Cluster.Port != 0 {
		info.Cluster = n.ClusterName()
	}
	return info
}

func (h clientHost) PeerURLs() (tcp, web []string) {
	for _, r := range h.n.mesh.Peers() {
		if !r.Draining {
			tcp, web = append(tcp, r.ClientURLs...), append(web, r.WebSocketURLs...)
		}
	}
	return tcp, web
}

func (h clientHost) Dashboard() string {
	if url := h.n.dashboard.Load(); url != nil {
		return *url
	}
	return ""
}

func (h clientHost) Observer() clients.Observer {
	if h.n.system == nil {
		return nil
	}
	return h.n.service
}

// SetDashboard sets the URL of the node's dashboard, or none if url is empty. The node logs the URL when a browser
// connects to the client port. The browser itself cannot show a response that begins with INFO.
func (n *Node) SetDashboard(url string) { n.dashboard.Store(&url) }

// Addr returns the address of the client listener, or nil before Start.
func (n *Node) Addr() net.Addr {
	if !n.state.bound.Load() {
		return nil
	}
	addr, _ := n.clients.Addrs()
	return addr
}

// WebSocketAddr returns the address of the WebSocket listener, or nil if there is none.
func (n *Node) WebSocketAddr() net.Addr {
	if !n.state.bound.Load() {
		return nil
	}
	_, addr := n.clients.Addrs()
	return addr
}

// ClientURL returns a URL for clients on the same machine, such as nats://127.0.0.1:4222. It is empty before Start.
func (n *Node) ClientURL() string {
	if n.Addr() == nil {
		return ""
	}
	if t := n.options().TLS; t != nil && t.HasCertificate() {
		return "tls://" + localAddress(n.Addr())
	}
	return "nats://" + localAddress(n.Addr())
}

// WebSocketURL returns a URL for WebSocket clients on the same machine, such as ws://127.0.0.1:8080. It is empty if
// there is no listener.
func (n *Node) WebSocketURL() string {
	if n.WebSocketAddr() == nil {
		return ""
	}
	return n.webScheme() + localAddress(n.WebSocketAddr())
}

func (n *Node) webScheme() string {
	if n.options().WebSocket.TLS != nil {
		return "wss://"
	}
	return "ws://"
}

// localAddress returns the host:port at which programs on the same machine reach a listener.
func localAddress(addr net.Addr) string {
	if ip := addr.(*net.TCPAddr).IP; !ip.IsUnspecified() {
		return withPort(ip.String(), addr)
	}
	return withPort("127.0.0.1", addr)
}

// withPort joins host and the port of a listener.
func withPort(host string, addr net.Addr) string {
	return net.JoinHostPort(host, strconv.Itoa(addr.(*net.TCPAddr).Port))
}

// ConnectURLs returns the host:port of every server as advertised to clients, this node first. It returns none until
// the node has a peer, and with NoAdvertise.
func (n *Node) ConnectURLs() []string {
	urls, _ := n.clients.ConnectURLs()
	return urls
}

// WebSocketConnectURLs is ConnectURLs for WebSocket clients.
func (n *Node) WebSocketConnectURLs() []string {
	_, urls := n.clients.ConnectURLs()
	return urls
}

// Advertise changes the host:port, or only the host, that the node advertises to clients, and notifies the connected
// ones. An empty string means the listening address.
func (n *Node) Advertise(hostport string) error {
	if err := n.clients.Advertise(hostport); err != nil {
		return err
	}
	n.mesh.Announce()
	return nil
}

// InProcessConn returns the client side of a connection to the node that uses no socket. It satisfies the
// InProcessServer option of nats.go. The node must be running.
func (n *Node) InProcessConn() (net.Conn, error) { return n.InProcessConnFrom(nil) }

// InProcessConnFrom is InProcessConn on behalf of a remote client. Logs, reports and limits use its address.
func (n *Node) InProcessConnFrom(remote net.Addr) (net.Conn, error) {
	if n.Addr() == nil {
		return nil, errNotStarted
	}
	ours, theirs := net.Pipe()
	if err := n.clients.ServeConn(transport.WithRemote(ours, remote)); err != nil {
		return nil, err
	}
	return theirs, nil
}

// LoginLimiter returns the limiter of failed logins. Other ways to log in must share it.
func (n *Node) LoginLimiter() *auth.Limiter { return n.clients.LoginLimiter() }

// Accepting reports whether the connection limit and the free file descriptors allow another client.
func (n *Node) Accepting() bool { return !n.broker.Engine.OutOfFiles() && !n.clients.Stats().Full }

// AuthRequired reports whether every client has a user. That includes a default user for clients without
// credentials, although INFO then asks for no login. It does not include a guest of the global account.
func (n *Node) AuthRequired() bool {
	a := n.options().Authenticator
	if a == nil {
		return false
	}
	guest := a.Anonymous(auth.StandardConnection)
	return guest == nil || guest.User != "" && guest.User != GlobalAccount
}

// Connections returns one page of the clients that match q, and the total on all pages.
func (n *Node) Connections(q ConnectionQuery) (page []Connection, total int) {
	return n.clients.Connections(q)
}

// Disconnect ends the connection of a client. It fails if there is no client with that ID.
func (n *Node) Disconnect(id uint64) error { return n.clients.Disconnect(id) }

// SendAway asks one client to connect to another node: see [clients.Server.SendAway].
func (n *Node) SendAway(id uint64) error { return n.clients.SendAway(id) }

// TLSConfig returns the TLS configuration for the next client, or nil without TLS.
func (n *Node) TLSConfig() *tls.Config {
	if t := n.options().TLS; t != nil {
		return t.Config()
	}
	return nil
}

// Clients returns the node's server for clients. The node starts, reloads and closes it.
func (n *Node) Clients() *clients.Server { return n.clients }
