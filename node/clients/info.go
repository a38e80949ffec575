package clients

import (
	"crypto/tls"
	"errors"
	"net"
	"runtime"
	"strconv"

	"shoal/node/transport"
	"shoal/wire"
)

// address is a host and a port for INFO.
type address struct {
	host string
	port int
}

func (s *Server) setAdvertised(hostport string) {
	a := address{s.options().Host, s.port.Addr.Port}.advertisedAs(hostport)
	s.advertised.Store(&a)
}

// advertisedAs returns a with the host, and the port if there is one, of hostport. An empty hostport changes
// nothing.
func (a address) advertisedAs(hostport string) address {
	if hostport != "" {
		host, port, _ := transport.SplitAdvertised(hostport) // already validated
		a.host = host
		if port != 0 {
			a.port = port
		}
	}
	return a
}

// infoLine renders the result of infoFor.
func (s *Server) infoLine(c *client, urls []string, connected bool) []byte {
	return s.infoFor(c, urls, connected).Append(nil)
}

// infoFor returns the INFO for a client, with urls as the addresses of the cluster. connected selects the
// INFO that follows the first PONG, and not the greeting or an update.
func (s *Server) infoFor(c *client, urls []string, connected bool) *wire.ServerInfo {
	a := *s.advertised.Load()
	if c.web != nil {
		a = s.webPort.advertised()
	}
	authenticator := c.authenticator(s.options())
	info := s.host.Info()
	info.Proto, info.Go = 1, runtime.Version()
	info.Host, info.Port, info.ConnectURLs = a.host, a.port, urls
	info.Headers, info.MaxPayload = !s.options().NoHeaders, c.MaxPayload()
	info.AuthRequired = authenticator != nil && (connected || authenticator.Anonymous(c.connectionType()) == nil)
	info.ClientID, info.ClientIP, info.ConnectInfo = c.ID, c.IP(), connected
	switch t := s.options().TLS; {
	case c.web != nil:
		info.TLSRequired = s.options().WebSocket.TLS != nil
		info.TLSAvailable = info.TLSRequired
	case t != nil && !c.inProcess:
		info.TLSRequired = !t.AllowPlain || c.tlsFirst
		info.TLSAvailable = t.AllowPlain
		info.TLSVerify = t.Config().ClientAuth == tls.RequireAndVerifyClientCert
	}
	if !connected && !c.acceptsInfo.Load() {
		info.Nonce = c.nonce // only the greeting needs it
		if c.awaitsProxy.Load() {
			info.ClientIP = "" // not known yet
		}
	}
	if connected {
		info.RemoteAccount = c.Account()
		info.AccountIsSystem = info.RemoteAccount == s.options().SystemAccount
	}
	return &info
}

// Advertise changes the host:port, or only the host, that INFO advertises, and notifies the connected clients. An
// empty string means the listening address.
func (s *Server) Advertise(hostport string) error {
	if err := checkAdvertise("client_advertise", hostport); err != nil {
		return err
	}
	if s.port == nil {
		return errors.New("client_advertise: the node has not been started")
	}
	s.setAdvertised(hostport)
	s.advertiser.publish()
	return nil
}

// urls returns each host:port at which a is reachable. It expands a wildcard host, unless a was configured
// for advertising.
func (a address) urls(configured bool) []string {
	hosts := []string{a.host}
	if !configured {
		hosts = transport.ReachableHosts(a.host)
	}
	list := make([]string, len(hosts))
	for i, host := range hosts {
		list[i] = net.JoinHostPort(host, strconv.Itoa(a.port))
	}
	return list
}

// OwnURLs returns the addresses at which clients reach this server. There are none before [Server.Listen].
func (s *Server) OwnURLs() (tcp, web []string) {
	o := s.options()
	if s.port != nil {
		tcp = s.advertised.Load().urls(o.Advertise != "")
	}
	if s.webPort != nil {
		web = s.webPort.advertised().urls(o.WebSocket.Advertise != "")
	}
	return tcp, web
}
