package upgrade

import (
	"net"
	"time"

	"shoal/node"
	"shoal/node/balance"
	"shoal/node/monitor"
)

// The messages between the two processes, in their order. Different releases exchange them, so a kind or a tag never
// changes its meaning.
const (
	kindHello   = "process.hello"   // from the new process: hello
	kindSecrets = "process.secrets" // from the old process: Secrets
	kindOffer   = "process.offer"   // from the old process: Offer, with its sockets
	kindReady   = "process.ready"   // from the new process: ready
	kindProceed = "process.proceed" // from the old process: Figures; the messages of the two nodes follow
	kindSummary = "process.summary" // from the old process: summary
	kindServing = "process.serving" // from the new process, empty
)

const (
	// readyTimeout limits the time from the start of the new program until it has checked its settings.
	readyTimeout = 30 * time.Second
	// finishTimeout limits the wait for a message after the new process has taken over.
	finishTimeout = 10 * time.Second
)

// successorFlag begins the first argument of a program that a server starts. Its value is the name of the server's
// first program. A release without upgrades does not know the flag, and exits. Further arguments are only for
// process lists.
const successorFlag = "--successor_of="

// The descriptors that such a program gets. It writes to a pipe until it adopts the server's output.
const (
	connFD = 3 + iota
	stdoutFD
	stderrFD
)

type hello struct {
	Version string `state:"1"`
	PID     int    `state:"2"` // in the sender's PID namespace
	File    string `state:"3"`
}

// Secrets holds what a new process cannot find in files or in its environment.
type Secrets struct {
	Args       []string `state:"1"` // without the name of the program
	Invitation string   `state:"2"` // token from standard input
	GossipKeys [][]byte `state:"3"` // nil unless they have changed at run time
}

// Offer describes the server to a new process.
type Offer struct {
	Identity  node.Identity `state:"1"`
	Listeners []Listener    `state:"2"`

	// The remaining fields are set by this package.
	Path     string `state:"3"` // file that the new process was started from; empty if a supervisor started it
	Lifeline bool   `state:"4"` // the lifeline follows the sockets of Listeners
}

// Listener is a listening socket that does not belong to the node.
type Listener struct {
	Name    string `state:"1"` // what it serves
	Address string `state:"2"` // host as configured, or the identity of a socket file
	Socket  net.Listener
}

type ready struct {
	RelayTime time.Duration `state:"1"`
}

// Figures holds the statistics that live outside the node.
type Figures struct {
	Monitor  monitor.Memory `state:"1"`
	Sequence uint64         `state:"2"` // number of the last message of the system service
	Balance  balance.State  `state:"3"`
	Logins   []byte         `state:"4"` // of the dashboard
}

type summary struct {
	Result   Result  `state:"1"`
	Attempts int     `state:"2"`
	Figures  Figures `state:"3"`
}
