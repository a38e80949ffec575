// Package api defines the JSON types, error codes and header names of the JetStream API, and the rules for
// configurations.
//
//	err := api.Decode(body, &request, strict)
//	err = config.Prepare(limits, pedantic) // sets defaults and validates
//	err = config.CheckUpdate(old)
//
// The package has no state. Error texts are those of nats-server, because some clients match on them.
//
// Start reading at stream.go.
package api
