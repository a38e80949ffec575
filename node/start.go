package node

import (
	"context"
	"errors"
	"time"
)

var errNotStarted = errors.New("the node has not been started")

// Start opens the ports and serves them until ctx ends or [Node.Shutdown] is called. It returns as soon as
// clients can connect. A node can be started only once.
func (n *Node) Start(ctx context.Context) error {
	if !n.state.begin() {
		return errors.New("the node was started before")
	}
	if err := n.listen(ctx); err != nil {
		close(n.state.done)
		return err
	}
	n.logStarting()
	return n.run(ctx, n.serve)
}

// run starts the parts that need no port, and then calls serve for the others. They stop when ctx ends.
func (n *Node) run(ctx context.Context, serve func(context.Context) error) (err error) {
	keepRelays := context.AfterFunc(ctx, n.upgrade.relays.Cut)
	stopping, stop := context.WithCancel(ctx)
	n.state.setStop(stop)
	defer func() {
		go func() { // Shutdown waits for it through done
			n.broker.Engine.Goroutines.Wait()
			keepRelays()
			close(n.state.done)
		}()
		if err != nil {
			stop()
			<-n.state.done
		}
	}()
	running := n.streams.afterHandOver(stopping)
	n.startServices(running)
	return serve(running)
}

// listen binds all ports. Clients cannot connect yet.
func (n *Node) listen(ctx context.Context) error {
	if err := n.clients.Listen(ctx); err != nil {
		return err
	}
	if err := n.mesh.Listen(ctx); err != nil {
		n.clients.StopAccepting()
		return &ClusterListenError{err}
	}
	n.state.bound.Store(true)
	n.setDefaultName()
	return nil
}

func (n *Node) startServices(ctx context.Context) {
	engine := n.broker.Engine
	n.system.Start(ctx)
	alarms, stopAlarms := context.WithCancel(context.WithoutCancel(ctx))
	engine.Goroutines.Go(func() { engine.Alarms.Run(alarms) })
	n.streams.run(ctx)
	n.checkWarnings(time.Now())
	engine.Goroutines.Go(func() { n.watchWarnings(ctx) })
	engine.Goroutines.Go(func() {
		defer stopAlarms()
		<-ctx.Done()
		if !n.retire() {
			n.closeAll()
		}
	})
}

// serve starts the mesh before it accepts clients, so that the first message reaches the subscribers on other servers.
func (n *Node) serve(ctx context.Context) error {
	if n.mesh.Addr() != nil {
		if err := n.mesh.Start(ctx); err != nil {
			return err
		}
		if err := n.Err(); err != nil { // for example, a peer has the same name
			return err
		}
	}
	n.streams.awaitStart()
	if err := n.clients.Serve(ctx); err != nil {
		return err
	}
	n.drain.allow(true)
	n.logListening()
	return nil
}

func (n *Node) logStarting() {
	n.log.Info("Starting shoal")
	n.log.Info("  Version:  " + Version)
	n.log.Info("  Protocol: " + ProtocolVersion)
	n.log.Info("  Name:     " + n.Name())
	n.log.Info("  ID:       " + n.id)
}

func (n *Node) logListening() {
	o := n.options()
	n.log.Info("Listening for client connections on " + withPort(o.Host, n.Addr()))
	if o.ProxyProtocol {
		n.log.Info("PROXY protocol enabled for client connections")
	}
	switch t := o.TLS; {
	case t == nil:
	case t.HandshakeFirst && t.HandshakeDelay == 0:
		n.log.Info("TLS required for client connections")
		n.log.Warn("Clients that do not begin with the TLS handshake cannot connect")
	case !t.HasCertificate():
		n.log.Info("TLS for client connections is left to a proxy, as there is no certificate")
	case t.AllowPlain:
		n.log.Info("TLS available for client connections")
	default:
		n.log.Info("TLS required for client connections")
	}
	if addr := n.WebSocketAddr(); addr != nil {
		n.log.Info("Listening for WebSocket clients on " + n.webScheme() + withPort(o.WebSocket.Host, addr))
	}
	n.log.Info("Server is ready")
}

// ClusterListenError reports that the cluster port could not be opened.
type ClusterListenError struct{ Err error }

// Error implements error.
func (e *ClusterListenError) Error() string { return "cluster: " + e.Err.Error() }

// Unwrap returns the cause.
func (e *ClusterListenError) Unwrap() error { return e.Err }
