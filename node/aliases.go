package node

import (
	"shoal/node/clients"
	"shoal/node/mesh"
	"shoal/node/pubsub"
	"shoal/node/transport"
)

// TLSOptions configure the encryption of a port.
type TLSOptions = transport.TLSOptions

const (
	// RandomPort as a port lets the kernel choose a free one.
	RandomPort = transport.RandomPort
	// DefaultTLSTimeout bounds a TLS handshake.
	DefaultTLSTimeout = transport.DefaultTLSTimeout
)

// ReachableHosts returns the hosts at which others reach a listener on host.
func ReachableHosts(host string) []string { return transport.ReachableHosts(host) }

// The options and descriptions of clients.
type (
	Authenticator        = clients.Authenticator
	WebSocketOptions     = clients.WebSocketOptions
	WebSocketListenError = clients.WebSocketListenError
	Connection           = clients.Connection
	ConnectionQuery      = clients.ConnectionQuery
	ConnectionState      = clients.ConnectionState
)

// The states that a [ConnectionQuery] can select.
const (
	ConnectionOpen   = clients.ConnectionOpen
	ConnectionClosed = clients.ConnectionClosed
	ConnectionAny    = clients.ConnectionAny
)

// ConnectionOrders returns the sort orders of a [ConnectionQuery].
func ConnectionOrders() []string { return clients.ConnectionOrders() }

// The options and descriptions of accounts and subscriptions.
type (
	AccountOptions    = pubsub.AccountOptions
	AccountLimits     = pubsub.AccountLimits
	AccountInfo       = pubsub.AccountInfo
	Export            = pubsub.Export
	Import            = pubsub.Import
	Mapping           = pubsub.Mapping
	MappedTo          = pubsub.MappedTo
	ResponseType      = pubsub.ResponseType
	Subscription      = pubsub.Subscription
	SubscriptionQuery = pubsub.SubscriptionQuery
	IndexStats        = pubsub.IndexStats
	Histogram         = pubsub.Histogram
	Asker             = pubsub.Asker
	MessageTrace      = pubsub.MessageTrace
	TraceRequest      = pubsub.TraceRequest
	SystemMessage     = pubsub.Message
)

// The names of the built-in accounts, and the response types of services.
const (
	GlobalAccount     = pubsub.GlobalAccount
	SystemAccount     = pubsub.SystemAccount
	EveryAccount      = pubsub.EveryAccount
	ResponseSingleton = pubsub.ResponseSingleton
	ResponseStream    = pubsub.ResponseStream
	ResponseChunked   = pubsub.ResponseChunked
)

// HistogramBounds returns the upper bounds of the buckets of a [Histogram].
func HistogramBounds() []float64 { return pubsub.HistogramBounds() }

// The options, descriptions and errors of the cluster.
type (
	ClusterOptions     = mesh.ClusterOptions
	RoutePermissions   = mesh.RoutePermissions
	RouteInfo          = mesh.RouteInfo
	PeerInfo           = mesh.PeerInfo
	Unreached          = mesh.Unreached
	Pair               = mesh.Pair
	Drift              = mesh.Drift
	AskError           = mesh.AskError
	NoGossipError      = mesh.NoGossipError
	DuplicateNameError = mesh.DuplicateNameError
)

// The defaults of [ClusterOptions], and the compression modes of routes.
const (
	DefaultClusterPort      = mesh.DefaultClusterPort
	DefaultReadyTimeout     = mesh.DefaultReadyTimeout
	DefaultRoutePing        = mesh.DefaultRoutePing
	CompressionOff          = mesh.CompressionOff
	CompressionAccept       = mesh.CompressionAccept
	CompressionAuto         = mesh.CompressionAuto
	CompressionUncompressed = mesh.CompressionUncompressed
	CompressionFast         = mesh.CompressionFast
	CompressionBetter       = mesh.CompressionBetter
	CompressionBest         = mesh.CompressionBest
)
