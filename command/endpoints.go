package command

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"strings"

	"shoal/command/admin"
	"shoal/node"
	"shoal/node/config"
)

// endpoints holds the listeners and files through which tools reach a server. Fields that are not configured
// are nil.
type endpoints struct {
	monitoring *httpServer
	portTaken  bool // the default monitoring port is in use, so monitoring is off
	profiling  *httpServer
	pid        *pidFile
	ports      *portsFile
	admin      *admin.Socket
}

// openEndpoints opens all endpoints up front, so that a failure prevents the start. They stay invisible until
// serve and announce are called.
func openEndpoints(s *settings, n *node.Node) (*endpoints, error) {
	x, err := (&endpoints{}).next(&settings{Settings: &config.Settings{}}, s, n)
	if err != nil {
		return nil, err
	}
	if x.admin, err = admin.Listen(s.AdminSocket, s.Node.Port); err != nil {
		x.closeExcept(&endpoints{})
		return nil, err
	}
	return x, nil
}

// next returns the endpoints for the settings to, given that x was opened for from. The result shares
// unchanged endpoints with x. Nothing in x is closed.
func (x *endpoints) next(from, to *settings, n *node.Node) (_ *endpoints, err error) {
	y := *x
	defer func() {
		if err != nil {
			y.closeExcept(x)
			err = to.withSource(err)
		}
	}()
	if to.monitorAddress() != from.monitorAddress() || x.portTaken && !to.Monitor.Optional {
		if x.monitoring != nil && x.monitoring.port() == cmp.Or(to.Monitor.HTTPSPort, to.Monitor.Port) {
			x.monitoring.pause()
		}
		y.monitoring, err = to.listenForMonitoring(n)
		if y.portTaken = err != nil && to.Monitor.Optional; y.portTaken {
			err = nil
		}
	} else {
		err = to.checkMonitoring()
	}
	if err != nil {
		return nil, err
	}
	if to.ProfilePort != from.ProfilePort {
		y.profiling = nil
		if to.ProfilePort != 0 {
			if y.profiling, err = listenHTTP("--profile", "127.0.0.1", to.ProfilePort, nil); err != nil {
				return nil, err
			}
		}
	}
	if to.PIDFile != from.PIDFile {
		y.pid = nil
		if to.PIDFile != "" {
			if y.pid, err = openPIDFile(to.PIDFile); err != nil {
				return nil, err
			}
		}
	}
	if to.PortsDir != from.PortsDir || y.monitoring != x.monitoring || y.profiling != x.profiling {
		y.ports = nil
		if to.PortsDir != "" {
			if y.ports, err = openPortsFile(to.PortsDir); err != nil {
				return nil, err
			}
		}
	}
	return &y, nil
}

// monitorAddress returns the monitoring settings that determine the listener, for comparison.
func (s *settings) monitorAddress() config.Monitor {
	m := s.Monitor
	m.Host, m.BasePath, m.Optional = s.monitorHost(), "", false
	if m.Port == 0 && m.HTTPSPort == 0 {
		m.Host = ""
	}
	return m
}

// checkMonitoring validates the HTTPS monitoring settings.
func (s *settings) checkMonitoring() error {
	switch {
	case s.Monitor.HTTPSPort != 0 && s.Monitor.Port != 0:
		return errors.New("https_port: there is an http_port as well, use only one of them")
	case s.Monitor.HTTPSPort != 0 && (s.TLS == nil || !s.TLS.HasCertificate()):
		return errors.New("https_port: it needs the certificate of --tlscert and --tlskey, or of a tls block")
	}
	return nil
}

// listenForMonitoring opens the monitoring listener, or returns nil if monitoring is off. HTTPS uses the
// node's certificates.
func (s *settings) listenForMonitoring(n *node.Node) (*httpServer, error) {
	if err := s.checkMonitoring(); err != nil {
		return nil, err
	}
	switch {
	case s.Monitor.HTTPSPort != 0:
		return listenHTTP("--https_port", s.monitorHost(), s.Monitor.HTTPSPort, n.TLSConfig)
	case s.Monitor.Port != 0:
		return listenHTTP("--http_port", s.monitorHost(), s.Monitor.Port, nil)
	}
	return nil, nil
}

// serve starts the HTTP servers that x does not share with before. It runs before the node starts, so that
// monitoring can report that the server is not ready yet.
func (x *endpoints) serve(before *endpoints, m *serverState, logger *slog.Logger) {
	maxConns := min(maxHTTPConnections, m.node.MaxMonitorConns())
	if x.monitoring != nil && x.monitoring != before.monitoring {
		x.monitoring.writeTimeout = monitorWriteTimeout
		x.monitoring.serve(m.pages(), maxConns, logger)
	}
	m.listener.Store(x.monitoring)
	if x.profiling != nil && x.profiling != before.profiling {
		x.profiling.serve(m.restrictOrigins(profileHandler()), maxConns, logger)
	}
}

// announce writes the pid and ports files, except those shared with before. Scripts take them as a sign that
// the server is ready.
func (x *endpoints) announce(before *endpoints, m *serverState, logger *slog.Logger) error {
	options := &m.settings().Node
	scheme, _, _ := strings.Cut(m.node.ClientURL(), "://")
	urls := portURLs{NATS: listenerURLs(scheme, options.Host, portOf(m.node.Addr()))}
	if x.monitoring != nil {
		urls.Monitoring = x.monitoring.urls()
	}
	m.node.SetDashboard(x.dashboard(&m.settings().Monitor))
	x.logDashboard(before, &m.settings().Monitor, logger)
	if cluster := m.node.ClusterAddr(); cluster != nil {
		urls.Cluster = listenerURLs("nats", options.Cluster.Host, portOf(cluster))
	}
	if web := m.node.WebSocketAddr(); web != nil {
		scheme, _, _ := strings.Cut(m.node.WebSocketURL(), "://")
		urls.WebSocket = listenerURLs(scheme, cmp.Or(options.WebSocket.Host, options.Host), portOf(web))
	}
	if x.profiling != nil {
		urls.Profile = x.profiling.urls()
		if x.profiling != before.profiling {
			logger.Info("Listening for profile requests on " + x.profiling.address())
		}
	}
	if x.pid != nil && x.pid != before.pid {
		if err := x.pid.write(); err != nil {
			return err
		}
	}
	if x.ports != nil && x.ports != before.ports {
		return x.ports.write(urls)
	}
	return nil
}

// dashboard returns the dashboard URL, or "" if monitoring is off.
func (x *endpoints) dashboard(m *config.Monitor) string {
	if x.monitoring == nil {
		return ""
	}
	return x.monitoring.dashboardURL(m.BasePath)
}

// logDashboard logs the dashboard URL if the listener has changed.
func (x *endpoints) logDashboard(before *endpoints, m *config.Monitor, logger *slog.Logger) {
	switch {
	case x.monitoring != nil && x.monitoring != before.monitoring:
		logger.Info("Dashboard: " + x.dashboard(m))
	case x.portTaken && !before.portTaken:
		logger.Info(fmt.Sprintf("No dashboard, since port %d is not free; --http_port PORT gives one", m.Port))
	}
}

// close closes the listeners and removes the files.
func (x *endpoints) close() {
	if x.admin != nil {
		x.admin.Close()
	}
	x.closeExcept(&endpoints{})
}

// closeExcept closes the endpoints that x does not share with kept. It leaves the admin socket open.
func (x *endpoints) closeExcept(kept *endpoints) {
	if x.ports != nil && x.ports != kept.ports {
		if kept.ports != nil && kept.ports.path == x.ports.path {
			x.ports.discard()
		} else {
			x.ports.remove()
		}
	}
	if x.pid != nil && x.pid != kept.pid {
		x.pid.remove()
	}
	if x.monitoring != kept.monitoring {
		if x.monitoring != nil {
			x.monitoring.close()
		}
		if kept.monitoring != nil {
			kept.monitoring.resume()
		}
	}
	if x.profiling != nil && x.profiling != kept.profiling {
		x.profiling.close()
	}
}
