package rollout

import (
	"context"
	"slices"

	"shoal/command/upgrade"
)

// Entry sends a call to the entry server, which gives it to [Forward]. After an error, the call may be repeated.
type Entry func(context.Context, Call) (Reply, error)

// Call is a request to the entry server. Different versions of shoal exchange it, so fields keep their meaning.
type Call struct {
	Verb    string          `json:"verb"`
	Server  string          `json:"server,omitempty"`  // ID; empty means all, for status and release
	Rollout string          `json:"rollout,omitempty"` // random; reserves the servers against other rollouts
	Request upgrade.Request `json:"request"`
	// Attempts is the last [upgrade.Status.Attempts] that the caller saw. It lets a server ignore a repeated start.
	Attempts int `json:"attempts,omitempty"`
	// CountHTTP adds the clients of the HTTP API to a status. That visits every connection, so polls do not set it.
	CountHTTP bool `json:"count_http,omitempty"`
}

// The verbs of a [Call].
const (
	verbStatus  = "status"
	verbRelease = "release" // ends the reservation
	verbStart   = "start"
	verbDrain   = "drain"
	verbUndrain = "undrain"
)

// IsOrder reports whether the call makes a server do something, and so belongs in the audit log.
func (c *Call) IsOrder() bool { return c.Verb != verbStatus && c.Verb != verbRelease }

// Reply is the response to a [Call].
type Reply struct {
	Servers []server `json:"servers"` // sorted by name, but with the entry server last
}

// find returns the server with that ID, or nil if the entry server has no route to it.
func (r Reply) find(id string) *server {
	if i := slices.IndexFunc(r.Servers, func(s server) bool { return s.ID == id && s.Kind != kindMissing }); i >= 0 {
		return &r.Servers[i]
	}
	return nil
}

// server is what one server has responded.
type server struct {
	ID      string `json:"id"`
	Name    string `json:"name"`
	Kind    string `json:"kind,omitempty"`    // empty for a server that runs a Service
	Error   string `json:"error,omitempty"`   // why there is no response
	Refusal string `json:"refusal,omitempty"` // why the server did not execute the call

	Process       upgrade.Status `json:"process"`
	Clients       int            `json:"clients"`
	HTTPClients   int            `json:"http_clients,omitempty"` // part of Clients
	Routes        int            `json:"routes"`                 // those that work
	SlowConsumers uint64         `json:"slow_consumers"`
	Draining      bool           `json:"draining,omitempty"`
	Problem       string         `json:"problem,omitempty"` // why no server should be upgraded now
}

// The kinds of servers without a Service.
const (
	kindOld     = "old" // a version of shoal that cannot upgrade in place
	kindForeign = "nats-server"
	kindMissing = "missing" // a member without a route
)
