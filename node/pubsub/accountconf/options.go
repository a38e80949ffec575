package accountconf

import "time"

// Names of the accounts that every node has.
const (
	GlobalAccount = "$G"
	SystemAccount = "$SYS"
)

// EveryAccount means all accounts in system requests, so no account can have this name.
const EveryAccount = "PING"

// Options describe an account: a separate subject space that shares messages with other accounts through
// exports and imports.
type Options struct {
	// Name must not contain white space. The name [GlobalAccount] configures the global account.
	Name     string
	Exports  []Export
	Imports  []Import
	Mappings []Mapping
	Limits   Limits
	// TraceDest is the subject on which servers publish the traces of messages with a sampled traceparent
	// header. Empty turns this off.
	TraceDest string
	// TraceSampling is the percentage of these messages that are traced, from 1 to 100. 0 means 100.
	TraceSampling int
}

// Limits bound an account on one node. 0 means no limit.
type Limits struct {
	// MaxConnections limits the number of clients, and MaxSubscriptions the subscriptions per client.
	MaxConnections, MaxSubscriptions int
	// MaxPayload limits the size of a message, in bytes.
	MaxPayload int
}

// Export offers a subject to other accounts.
type Export struct {
	// Subject may have wildcards.
	Subject string
	// Service exports a service, which receives requests, instead of a stream of messages.
	Service bool
	// Accounts lists the accounts that may import the subject. nil allows all.
	Accounts []string
	// Response is the response type of a service.
	Response ResponseType
	// ResponseThreshold is the timeout for a service's response, and between its parts. 0 means two minutes.
	ResponseThreshold time.Duration
	// TokenPosition is the position, from 1, of a wildcard in Subject that must equal the name of the
	// importing account. 0 means none.
	TokenPosition int
	// AllowTrace lets the traces of requests continue into this account. It applies only to services.
	AllowTrace bool
}

// ResponseType says how many messages a service sends in response to a request.
type ResponseType string

// The types of responses.
const (
	ResponseSingleton ResponseType = "Singleton" // one message, the default
	ResponseStream    ResponseType = "Stream"    // several messages
	ResponseChunked   ResponseType = "Chunked"   // one response in several parts
)

// Import makes another account's export available.
type Import struct {
	// Account is the exporting account, and Subject the imported part of its export.
	Account, Subject string
	// Service imports a service instead of a stream.
	Service bool
	// To is the subject in the importing account. The default is Subject. It may refer to the wildcards of
	// Subject as $1, $2 and so on, for services and streams alike.
	To string
	// AllowTrace lets traces from the exporting account show the subscribers in this one. It applies only to
	// streams.
	AllowTrace bool
}

// Mapping changes the subject of messages that the account's clients publish.
type Mapping struct {
	// Subject may have wildcards.
	Subject string
	// Destinations share the messages by weight. If the weights add up to less than 100, the remaining
	// messages keep their subject.
	Destinations []MappedTo
}

// MappedTo is a destination of a mapping.
type MappedTo struct {
	// Subject may use the wildcards of the mapping, and the functions of [subjects.NewTransform].
	Subject string
	// Weight is a percentage.
	Weight int
	// Cluster limits the destination to nodes of the named cluster. Empty means all clusters.
	Cluster string
}
