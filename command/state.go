package command

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"shoal/node"
	"shoal/node/control"
	"shoal/node/monitor"
)

// phase is a stage in a server's life cycle.
type phase = int32

const (
	phaseStarting phase = iota // includes the wait for peers
	phaseServing
	phaseLeaving // lame duck mode
	phaseStopping
)

// serverState is the part of a running server that monitoring reads. It implements [monitor.Source].
type serverState struct {
	node      *node.Node
	monitor   *monitor.Monitor
	control   *control.Server
	current   atomic.Pointer[settings] // replaced by a reload
	loaded    atomic.Pointer[time.Time]
	listener  atomic.Pointer[httpServer] // nil if monitoring is off
	phase     atomic.Int32
	lostLines atomic.Int64 // lines that could not be written to the log file
}

// Node implements [monitor.Source].
func (m *serverState) Node() *node.Node { return m.node }

// Started implements [monitor.Source].
func (m *serverState) Started() bool { return m.phase.Load() != phaseStarting }

// settings returns the current settings.
func (m *serverState) settings() *settings { return m.current.Load() }

// setSettings makes s the current settings and records the load time.
func (m *serverState) setSettings(s *settings) {
	now := time.Now()
	m.loaded.Store(&now)
	m.current.Store(s)
}

// monitoringPorts returns the HTTP and HTTPS monitoring ports; 0 means off.
func (m *serverState) monitoringPorts() (http, https int) {
	switch l := m.listener.Load(); {
	case l == nil:
		return 0, 0
	case l.scheme == "https":
		return 0, l.port()
	default:
		return l.port(), 0
	}
}

// underBasePath serves pages under the configured base path. It redirects the bare path to one with a
// trailing slash, because the dashboard uses relative URLs.
func (m *serverState) underBasePath(pages http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		handler := pages
		if base := strings.Trim(m.settings().Monitor.BasePath, "/"); base != "" {
			if r.URL.Path == "/"+base {
				http.Redirect(w, r, "/"+base+"/", http.StatusTemporaryRedirect)
				return
			}
			handler = http.StripPrefix("/"+base, pages)
		}
		handler.ServeHTTP(w, r)
	})
}

// Complete implements [monitor.Source].
func (m *serverState) Complete(v *monitor.Varz) {
	s := m.settings()
	v.HTTPHost, v.HTTPBasePath = s.monitorHost(), s.Monitor.BasePath
	v.HTTPPort, v.HTTPSPort = m.monitoringPorts()
	v.ConfigDigest, v.ConfigLoaded = s.Digest, m.loaded.Load().UTC()
}

// LostLogLines implements [monitor.Source].
func (m *serverState) LostLogLines() int { return int(m.lostLines.Load()) }

// Healthy implements [monitor.Source].
func (m *serverState) Healthy() error {
	switch m.phase.Load() {
	case phaseStarting:
		return errors.New("the server is starting")
	case phaseLeaving:
		return errors.New("the server is in lame duck mode, its clients are moving to other servers")
	case phaseStopping:
		return errors.New("the server is shutting down")
	}
	if m.node.Draining() {
		return errors.New("the server is draining, its clients are moving to other servers")
	}
	if !m.node.Accepting() {
		return fmt.Errorf("the server has reached its limit of %d clients", m.node.MaxClients())
	}
	return nil
}
