package command

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"sync"

	"golang.org/x/sys/unix"

	"shoal/command/admin"
	"shoal/command/upgrade"
	"shoal/node"
)

// The names of the HTTP listeners in an [upgrade.Offer].
const (
	monitoringListener = "monitoring"
	profileListener    = "profile"
)

// httpServers returns the HTTP servers that are switched on, by name.
func (x *endpoints) httpServers() map[string]*httpServer {
	all := map[string]*httpServer{monitoringListener: x.monitoring, profileListener: x.profiling}
	maps.DeleteFunc(all, func(_ string, h *httpServer) bool { return h == nil })
	return all
}

// offer returns the listeners for a new process.
func (x *endpoints) offer() []upgrade.Listener {
	listeners := x.admin.Offer()
	for name, h := range x.httpServers() {
		if h.listener != nil {
			listeners = append(listeners, upgrade.Listener{Name: name, Address: h.host, Socket: h.listener})
		}
	}
	return listeners
}

// stopAccepting leaves new connections and further requests to the new process.
func (x *endpoints) stopAccepting() {
	x.admin.StopAccepting()
	for _, h := range x.httpServers() {
		h.pause()
		h.server.SetKeepAlivesEnabled(false)
	}
}

// removeFiles removes the files that the new process has not replaced.
func (x *endpoints) removeFiles() {
	(&endpoints{pid: x.pid, ports: x.ports}).closeExcept(&endpoints{})
}

// finish answers the requests that are under way, after stopAccepting.
func (x *endpoints) finish(ctx context.Context) {
	var all sync.WaitGroup
	for _, h := range x.httpServers() {
		all.Go(func() { h.finish(ctx) })
	}
	x.admin.Finish(ctx)
	all.Wait()
}

// inherit takes the listeners of the old process that match s, and opens the others. It creates no file.
func (x *endpoints) inherit(from *upgrade.Predecessor, s *settings, n *node.Node) (err error) {
	if err := s.checkMonitoring(); err != nil {
		return err
	}
	flag, tlsConfig := "--http_port", (func() *tls.Config)(nil)
	if s.Monitor.HTTPSPort != 0 {
		flag, tlsConfig = "--https_port", n.TLSConfig
	}
	x.monitoring, err = inheritHTTP(from, monitoringListener, flag, s.monitorHost(), cmp.Or(s.Monitor.HTTPSPort, s.Monitor.Port), tlsConfig)
	if x.portTaken = err != nil; x.portTaken && !s.Monitor.Optional {
		return err
	}
	if x.profiling, err = inheritHTTP(from, profileListener, "--profile", "127.0.0.1", s.ProfilePort, nil); err != nil {
		return err
	}
	x.admin, err = admin.Inherit(from, s.AdminSocket)
	return err
}

// inheritHTTP is like listenHTTP, but prefers a listener of the old process. It returns nil for port 0.
func inheritHTTP(from *upgrade.Predecessor, name, flag, host string, port int, tlsConfig func() *tls.Config) (*httpServer, error) {
	if port == 0 {
		return nil, nil
	}
	old, ok := from.Take(func(l upgrade.Listener) bool {
		return portOf(l.Socket.Addr()) == port || port == node.RandomPort && l.Name == name
	})
	if !ok {
		return listenHTTP(flag, host, port, tlsConfig)
	}
	h := newHTTPServer(host, tlsConfig)
	h.addr = old.Socket.Addr()
	if old.Address == host {
		h.listener = old.Socket
		return h, nil
	}
	// Only the host changes. The server starts paused, because the old process still holds the port.
	old.Socket.Close()
	probe, err := listenHTTP(flag, host, node.RandomPort, nil)
	if err != nil {
		return nil, err
	}
	probe.close()
	return h, nil
}

// checkFiles returns an error if the server could not write its files. It changes nothing.
func (s *settings) checkFiles() error {
	for _, f := range []struct {
		flag, path string
		creates    int // how many missing elements of path the server creates
	}{
		{"--pid", s.PIDFile, 1},
		{"--ports_file_dir", s.PortsDir, 0},
		{"--state_dir", s.Node.Cluster.StateDir, len(s.Node.Cluster.StateDir)},
	} {
		if f.path == "" {
			continue
		}
		err := unix.Access(f.path, unix.W_OK)
		for dir := f.path; f.creates > 0 && errors.Is(err, fs.ErrNotExist); f.creates-- {
			dir = filepath.Dir(dir)
			err = unix.Access(dir, unix.W_OK)
		}
		if err != nil {
			return fmt.Errorf("%s: cannot write to %s: %w", f.flag, f.path, err)
		}
	}
	return nil
}

// openFiles opens the pid and ports files, which inherit leaves out.
func (x *endpoints) openFiles(s *settings) error {
	var pidErr, portsErr error
	if s.PIDFile != "" {
		x.pid, pidErr = openPIDFile(s.PIDFile)
	}
	if s.PortsDir != "" {
		x.ports, portsErr = openPortsFile(s.PortsDir)
	}
	return errors.Join(pidErr, portsErr)
}
