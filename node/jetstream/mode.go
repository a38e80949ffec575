package jetstream

import (
	"context"

	"shoal/streams"
	"shoal/streams/api"
	"shoal/streams/cluster"
	"shoal/wire"
)

// mode is what differs between a [single] node and a [clustered] one.
type mode interface {
	lifecycle
	upgrader
	directory
	dispatcher
}

// lifecycle is called by Run.
type lifecycle interface {
	open(streams.Options) (*streams.Engine, error)
	close() error
	// run does background work until the service stops.
	run()
	// setLimits applies the limits of the server, which are negative if there are none, and of the accounts.
	setLimits(maxMemory, maxStorage int64, accounts map[string]api.AccountLimits)
	// startAccount subscribes to the API and serves the streams. stopAccount takes no further message.
	startAccount(*account)
	stopAccount(*account)
}

// upgrader is called by Run around a suspension.
type upgrader interface {
	// yield leaves the node only the streams that no other one can serve. resume undoes it, even after an error.
	yield(context.Context) error
	resume()
	// suspendAccount starts no further stream until the next startAccount.
	suspendAccount(*account)
	// awaitStreams waits for the streams that startAccount serves in the background.
	awaitStreams(*cluster.Standing)
}

// directory knows and changes the streams of an account, wherever they are stored.
type directory interface {
	// config returns the configuration of a stream that clients can see, or nil.
	config(a *account, name string) *api.StreamConfig
	// mirrors returns the configurations of the streams that mirror one with the given name.
	mirrors(a *account, name string) []*api.StreamConfig
	// stored returns the streams of which this node has a replica, sorted by name.
	stored(*account) []*stream
	// replicas describes the nodes of a stream. It returns nil on a single node.
	replicas(a *account, name string) *api.ClusterInfo

	// storeConfig replaces the configuration of a stream, and its subscriptions.
	storeConfig(*stream, *api.StreamConfig) *api.Error
	// start makes a new stream available to clients.
	start(*stream)
	// remove deletes a stream, whether or not it has started.
	remove(*stream) *api.Error
	// purge deletes all streams of an account, even of one that is no longer configured. A restore goes on.
	purge(account string) *api.Error
}

// dispatcher brings each request to its stream.
type dispatcher interface {
	// queue returns the queue group of the subscriptions to the API, or "".
	queue() string
	// forward takes a message for the leader of a stream, or reports false. It runs in the intake.
	forward(a *account, stream string, kind messageKind, op *wire.Op) bool
	// handle executes a call, as [call.handle] does.
	handle(*request) (any, *api.Error)
	// directStream returns the stream that answers a direct get. If it returns nil, it has dealt with the request.
	directStream(*request, *outbox) *stream
	// systemCalls lists the calls of the system account.
	systemCalls() []systemCall
	// awaitInterest waits briefly until the other servers know the subscriptions of an account.
	awaitInterest(account string)
}
