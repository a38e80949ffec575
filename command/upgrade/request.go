package upgrade

import (
	"context"
	"fmt"
	"time"

	"shoal/command/console"
)

// Upgrader upgrades the server of this process.
type Upgrader interface {
	// Upgrade returns when the new process serves. After an error, this process serves as before.
	Upgrade(context.Context, Request) (Result, error)
	// Status describes this process and the program in file. An empty file means the server's own.
	Status(file string) Status
}

// Request asks for an upgrade.
type Request struct {
	File     string `json:"file,omitempty"`      // absolute path of the new program; empty means the server's own file
	Check    bool   `json:"check,omitempty"`     // only test the new program and its settings
	IfNeeded bool   `json:"if_needed,omitempty"` // only reload, if the program is the same and a reload applies the settings
	NoRelay  bool   `json:"no_relay,omitempty"`  // close the connections that the old process would relay, one by one
}

// Action says what a request has done.
type Action string

// The actions.
const (
	Upgraded Action = "upgraded"
	Checked  Action = "checked"
	Reloaded Action = "reloaded"
)

// Result describes a request that has succeeded.
type Result struct {
	Action    Action        `json:"action" state:"1"`
	Server    string        `json:"server" state:"2"` // name
	From      string        `json:"from" state:"3"`   // version of the old program
	To        string        `json:"to" state:"4"`     // version of the new program
	File      string        `json:"file" state:"5"`   // path of the new program
	PID       int           `json:"pid" state:"6"`    // process that serves now
	Pause     time.Duration `json:"pause" state:"7"`
	Clients   int           `json:"clients" state:"8"`
	Routes    int           `json:"routes" state:"9"`
	Relayed   int           `json:"relayed" state:"10"` // connections that the old process relays
	RelayTime time.Duration `json:"relay_time" state:"11"`
	Changes   []string      `json:"changes,omitempty"` // settings that a reload has changed
}

// Status describes the process of a server.
type Status struct {
	Version    string `json:"version"`
	PID        int    `json:"pid"`
	Digest     string `json:"digest"`                // SHA-256 of the running program
	Path       string `json:"path"`                  // file that an upgrade would start
	FileDigest string `json:"file_digest,omitempty"` // SHA-256 of that file
	Obstacle   string `json:"obstacle,omitempty"`    // why that file cannot be started; empty if it can
	Upgrading  bool   `json:"upgrading"`

	// Attempts counts the calls of Upgrade that have ended, in this process and its predecessors. Either Last or
	// LastError describes the latest.
	Attempts  int     `json:"attempts"`
	Last      *Result `json:"last,omitempty"`
	LastError string  `json:"last_error,omitempty"`
}

// String describes the result in one line.
func (r Result) String() string {
	switch r.Action {
	case Checked:
		return fmt.Sprintf("%s can be upgraded from %s to %s (%s); nothing has changed", r.Server, r.From, r.To, r.File)
	case Reloaded:
		return fmt.Sprintf("%s runs this program already; reloaded, %s changed", r.Server, console.Plural(len(r.Changes), "option"))
	}
	return fmt.Sprintf("Upgraded %s from %s to %s: process %d took over %s and %s in a pause of %.1f ms", r.Server, r.From, r.To,
		r.PID, console.Plural(r.Clients, "client"), console.Plural(r.Routes, "route"), r.Pause.Seconds()*1000)
}
