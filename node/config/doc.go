// Package config reads nats-server configuration files and reports each error with its position.
//
//	settings, warnings, err := config.Load("shoal.conf", false)
//	changes := config.Diff(running, settings) // on reload
//
// The format has a few extra keys for shoal's own features. Unsupported features are errors by default,
// because a server should not start if it is less secure than its file says.
//
// Start with config.go. The top-level keys are in server.go, and block.go reads values of each type.
package config
