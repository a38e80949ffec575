package clients

import "syscall"

// ServerState is the part of a server's state that belongs to no client.
type ServerState struct {
	TotalConnections uint64 `state:"1"`
	// The other fields are what the clients know from INFO.
	URLs       []string `state:"2"`
	WebURLs    []string `state:"3"`
	MaxPayload int      `state:"4"`
}

// Snapshot describes the server for [Server.Restore].
func (s *Server) Snapshot() ServerState {
	urls, webURLs := s.ConnectURLs()
	return ServerState{s.totalConnections.Load(), urls, webURLs, s.options().MaxPayload}
}

// Restore continues from the snapshot of another process. Clients get a new INFO only if it differs.
func (s *Server) Restore(state *ServerState) {
	s.totalConnections.Store(state.TotalConnections)
	s.advertiser.restore(state.URLs, state.WebURLs, state.MaxPayload != s.options().MaxPayload)
}

// Listeners returns the sockets for [Server.Inherit]. web is nil without WebSocket.
func (s *Server) Listeners() (tcp, web syscall.Conn) {
	if s.webPort != nil {
		web = s.webPort.port
	}
	return s.port, web
}

// CloseListeners leaves the ports to another process. Connections that were accepted here finish their handshakes.
func (s *Server) CloseListeners() {
	s.port.Close()
	if s.webPort != nil {
		s.webPort.port.Close()
	}
}

// IsAccepting reports whether another client may still arrive.
func (s *Server) IsAccepting() bool { return s.accepting.Load() > 0 }
