package command

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"shoal/command/rollout"
	"shoal/node/config"
	"shoal/node/control"
	"shoal/node/httpapi"
	"shoal/node/monitor"
)

// pages returns the handler of the monitoring port: the HTTP API, the dashboard and the reports.
func (m *serverState) pages() http.Handler {
	api := &httpapi.Handler{Node: m.node, Policy: m.httpPolicy, Next: m.control.Handler(monitor.NewHandler(m.monitor))}
	return m.restrictOrigins(m.underBasePath(api))
}

// httpPolicy returns the current settings for requests that do more than read reports.
func (m *serverState) httpPolicy() httpapi.Policy {
	s := m.settings()
	return httpapi.Policy{Enabled: s.HTTPAPI, Proxied: strings.Trim(s.Monitor.BasePath, "/") != "", Hosts: s.hostNames()}
}

// defaultMonitor returns the address of the dashboard if nothing configures one. It is optional, because another
// server may use the port.
func defaultMonitor(basePath string) config.Monitor {
	return config.Monitor{Host: "127.0.0.1", Port: 8222, BasePath: basePath, Optional: true}
}

// applyDefaultMonitor gives the settings of a file the default dashboard, unless the file sets an address or turns
// monitoring off.
func (s *settings) applyDefaultMonitor() {
	for _, key := range []string{"http", "http_port", "https", "https_port"} {
		if _, set := s.Position(key); set {
			return
		}
	}
	s.Monitor = defaultMonitor(s.Monitor.BasePath)
}

// newControl returns the server for the actions of the dashboard.
func (d *daemon) newControl() *control.Server {
	return control.New(control.Options{
		Node: d.node, Monitor: d.monitor, Log: d.log.Logger, Policy: d.httpPolicy,
		Upgrade: func(ctx context.Context, id string) (string, error) {
			result, err := rollout.Server(ctx, d.node, id)
			return result.String() + ".", err
		},
		LastUpgrade: func() (int, string, error) {
			s := d.Status("")
			if s.Last == nil {
				return s.Attempts, "", errors.New(s.LastError)
			}
			return s.Attempts, s.Last.String() + ".", nil
		},
		Balance: func(ctx context.Context, dryRun bool) (string, error) {
			plan, err := d.balancer.Cluster(ctx, dryRun)
			return plan.String() + ".", err
		},
	})
}
