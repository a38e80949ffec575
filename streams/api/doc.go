// Package api defines the JSON types, error codes and header names of the JetStream API.
//
// Start reading at stream.go.
package api
