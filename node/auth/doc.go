// Package auth authenticates clients and checks their permissions, without knowledge of sockets or the protocol.
//
//	users, err := auth.New(auth.Config{Users: list})
//	id, err := users.Authenticate(auth.Credentials{User: "ann", Password: password})
//	allowed := id.Rules == nil || id.Rules.MayPublish("orders.new")
//
// A server wraps each login in [Attempt.Try], which limits password guessing.
//
// Start with users.go. Permissions are in rules.go, and the rate limits are in attempt.go.
package auth
