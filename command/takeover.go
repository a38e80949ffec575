package command

import (
	"context"
	"errors"
	"fmt"

	"shoal/command/admin"
	"shoal/command/upgrade"
	"shoal/node"
)

// askToTakeOver returns the server that listens on an admin socket, or nil if there is none.
func askToTakeOver(ctx context.Context, socket string) (from *upgrade.Predecessor, err error) {
	conn, err := admin.DialTakeOver(ctx, socket)
	if conn != nil {
		from, err = upgrade.Greet(conn)
	}
	if err != nil {
		return nil, fmt.Errorf("--take_over: %w", err)
	}
	return from, nil
}

// takeOver starts the node with the connections of another process. It changes no file before the node has taken
// over, and returns no error after that. Signals wait for the main loop.
func (d *daemon) takeOver(ctx context.Context, from *upgrade.Predecessor) (err error) {
	s, log := d.settings(), d.log.Logger
	if err := s.checkFiles(); err != nil {
		return s.withSource(err)
	}
	if err := d.endpoints.inherit(from, s, d.node); err != nil {
		return s.withSource(err)
	}
	early, err := from.Ready(s.RelayTime)
	if err != nil {
		return fmt.Errorf("the running server does not hand over: %w", err)
	}
	d.system.AdvanceSequence(early.Sequence)
	d.phase.Store(phaseServing) // peers and system users can ask as soon as the node runs
	if err := d.node.TakeOver(ctx, from.Conn); err != nil {
		return err
	}

	if final, err := d.process.Succeed(from); err != nil {
		log.Warn("The old process did not send its history", "err", err)
	} else {
		d.monitor.Restore(final.Monitor)
		d.balancer.Restore(final.Balance)
		d.control.InheritLogins(final.Logins)
		d.system.AdvanceSequence(final.Sequence - early.Sequence)
	}
	d.log.own()
	s.limitRuntime(log)
	d.stopSampling = d.monitor.StartSampling()
	d.endpoints.serve(&endpoints{}, d.serverState, log)
	if err := errors.Join(openStateDir(s.Node.Cluster.StateDir), d.endpoints.openFiles(s), d.publishAdmin(), d.announce()); err != nil {
		log.Error("Cannot create all files of the server", "err", err)
	}
	log.Info("Server is ready after taking over", "version", node.Version, "name", d.node.Name(), "id", d.node.ID())
	d.notifier.Ready()
	from.Serving()
	return nil
}
