package command

import (
	"context"
	"errors"
	"time"

	"shoal/command/console"
	"shoal/command/secrets"
	"shoal/node/config"
)

// readFunc reads the configuration file again and applies the flags on top.
type readFunc func() (*settings, []config.Warning, error)

// reloadTimeout limits the wait for other servers to install new gossip keys.
const reloadTimeout = 5 * time.Second

// reloadResult is the outcome of a reload.
type reloadResult struct {
	changes []config.Change
	err     error
}

// requestReload asks the main loop to reload and returns the changes.
func (d *daemon) requestReload(ctx context.Context) ([]config.Change, error) {
	done := make(chan reloadResult, 1)
	select {
	case d.reloads <- done:
		got := <-done
		return got.changes, got.err
	case <-d.replaced:
		return nil, errReplaced
	case <-d.node.Done():
		return nil, errors.New("the server is shutting down")
	case <-ctx.Done():
		return nil, errors.New("the server is busy, try again")
	}
}

// reload applies the current configuration file and flags, completely or not at all, and logs the result.
func (d *daemon) reload() reloadResult {
	changes, err := d.tryReload()
	if err != nil {
		var several config.Errors
		if !errors.As(err, &several) {
			d.log.Error("Failed to reload server configuration: " + console.OneLine(err.Error()))
		}
		for _, one := range several {
			d.log.Error("Failed to reload server configuration: " + console.OneLine(one.Error()))
		}
		return reloadResult{err: err}
	}
	d.logReload(changes)
	return reloadResult{changes: changes}
}

func (d *daemon) logReload(changes []config.Change) {
	for _, c := range changes {
		d.log.Info("Reloaded: " + console.OneLine(c.String()))
	}
	text := "Reloaded server configuration"
	if digest := d.settings().Digest; digest != "" {
		text += " (" + digest + ")"
	}
	d.log.Info(text)
}

// tryReload performs a reload. Steps that can fail come before steps with visible effects.
func (d *daemon) tryReload() (changes []config.Change, err error) {
	old := d.settings()
	next, warnings, err := d.read()
	if err != nil {
		return nil, err
	}
	for _, w := range warnings {
		d.log.Warn(w.String())
	}
	if err := next.prepare(d.log.Logger); err != nil {
		return nil, err
	}
	if next.AdminSocket != old.AdminSocket {
		return nil, next.withSource(errors.New("admin_socket: it cannot change in a reload, use shoal upgrade or restart the server"))
	}
	d.attach(next)
	x, err := d.endpoints.next(old, next, d.node)
	if err != nil {
		return nil, err
	}
	output, err := d.log.open(next)
	if err != nil {
		x.closeExcept(d.endpoints)
		return nil, err
	}

	before := d.log.swap(output) // first, because the node reads the log level during its reload
	d.current.Store(next)
	ctx, cancel := context.WithTimeout(context.Background(), reloadTimeout)
	defer cancel()
	if err := d.node.Reload(ctx, next.Node); err != nil {
		d.current.Store(old)
		d.log.swap(before)
		output.closeExcept(before)
		x.closeExcept(d.endpoints)
		return nil, next.withSource(err)
	}
	d.setSettings(next)
	if next.memory != old.memory {
		next.limitRuntime(d.log.Logger)
	}
	before.closeExcept(output)
	x.serve(d.endpoints, d.serverState, d.log.Logger)
	if err := x.announce(d.endpoints, d.serverState, d.log.Logger); err != nil {
		d.log.Error("Cannot update the pid file or the ports file", "err", err)
	}
	d.endpoints.closeExcept(x)
	d.endpoints = x

	changes = config.Diff(old.Settings, next.Settings)
	return append(changes, changedCertificates(old, next)...), nil
}

// attach adds the daemon's logger, callbacks and gossip keys to prepared settings.
func (d *daemon) attach(s *settings) {
	s.Node.Logger, s.Node.Leave, s.Node.Cluster.KeepGossipKeys = d.log.Logger, d.requestLeave, d.saveKeys
	if keys := d.savedKeys.Load(); keys != nil && s.GossipKeyFile == "" && len(s.Node.Cluster.GossipKeys) > 0 {
		s.Node.Cluster.GossipKeys = *keys // the environment still holds the initial keys
	}
}

// gossipKeys returns the current gossip keys, including changes made through the cluster.
func (d *daemon) gossipKeys() [][]byte {
	if keys := d.savedKeys.Load(); keys != nil {
		return *keys
	}
	return d.settings().Node.Cluster.GossipKeys
}

// saveKeys stores changed gossip keys for the next reload and, if there is a key file, for the next start.
func (d *daemon) saveKeys(keys [][]byte) error {
	d.savedKeys.Store(&keys)
	if file := d.settings().GossipKeyFile; file != "" {
		return secrets.WriteKeys(file, keys)
	}
	return nil
}
