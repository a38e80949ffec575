package clients

import (
	"crypto/tls"
	"errors"
	"runtime"

	"shoal/node/transport"
	"shoal/wire"
)

// address is a host and a port that clients are told.
type address struct {
	host string
	port int
}

func (s *Server) setAdvertised(hostport string) {
	a := address{s.options().Host, s.port.Addr.Port}.advertisedAs(hostport)
	s.advertised.Store(&a)
}

// advertisedAs returns what clients are told instead of a, if that is something else.
func (a address) advertisedAs(hostport string) address {
	if hostport != "" {
		host, port, _ := transport.SplitAdvertised(hostport) // was validated
		a.host = host
		if port != 0 {
			a.port = port
		}
	}
	return a
}

// clientInfo returns the INFO line for a client, with the addresses of the cluster: the first one,
// an update, or, if connected, the one that follows the first PONG.
func (s *Server) clientInfo(c *client, urls []string, connected bool) []byte {
	return s.infoFor(c, urls, connected).Append(nil)
}

// infoFor is what clientInfo writes.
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
		info.TLSRequired = !t.AllowPlain || c.secureFirst
		info.TLSAvailable = t.AllowPlain
		info.TLSVerify = t.Config().ClientAuth == tls.RequireAndVerifyClientCert
	}
	if !connected && !c.informed.Load() {
		info.Nonce = c.nonce // is of use in the first one
		if c.awaitsProxy.Load() {
			info.ClientIP = "" // is yet to be told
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
	s.urls.publish()
	return nil
}
