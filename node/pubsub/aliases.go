package pubsub

import (
	"shoal/node/pubsub/accountconf"
	"shoal/node/pubsub/counters"
	"shoal/node/pubsub/interest"
	"shoal/node/pubsub/msgtrace"
	"shoal/node/pubsub/snapshot"
)

// The configuration of accounts, see package [accountconf].
type (
	AccountOptions = accountconf.Options
	AccountLimits  = accountconf.Limits
	Export         = accountconf.Export
	Import         = accountconf.Import
	Mapping        = accountconf.Mapping
	MappedTo       = accountconf.MappedTo
	ResponseType   = accountconf.ResponseType
)

// Account names and response types, see package [accountconf].
const (
	GlobalAccount     = accountconf.GlobalAccount
	SystemAccount     = accountconf.SystemAccount
	EveryAccount      = accountconf.EveryAccount
	ResponseSingleton = accountconf.ResponseSingleton
	ResponseStream    = accountconf.ResponseStream
	ResponseChunked   = accountconf.ResponseChunked
)

type (
	// SessionState describes a session as plain data.
	SessionState = snapshot.Session
	// Peer is how the other side of a session has introduced itself.
	Peer = snapshot.Peer
	// Scope selects the accounts that a route carries.
	Scope = interest.Scope
	// MessageTrace describes the path of a message through one server.
	MessageTrace = msgtrace.Report
	// TraceRequest describes the traced message.
	TraceRequest = msgtrace.Request
	// Histogram is a distribution of non-negative integers.
	Histogram = counters.Histogram
)

// HistogramBounds returns the upper bound of every bucket of a [Histogram] except the last.
func HistogramBounds() []float64 { return counters.Bounds() }
