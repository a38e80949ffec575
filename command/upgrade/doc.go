// Package upgrade replaces the process of a running server with a new one, which takes over its connections.
//
// Start with request.go, which has what callers ask for and what they get.
package upgrade
