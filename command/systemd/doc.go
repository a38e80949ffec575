// Package systemd reports a server's status to its service manager with the sd_notify protocol.
//
//	n := systemd.NewNotifier(log)
//	n.Starting(timeout)
//	n.Ready()
//	defer n.Watch(alive)()
//	n.Stopping("Shutting down", timeout)
//
// Start with notify.go.
package systemd
