// Package snapshot describes the sessions and accounts of a broker as plain data, without locks, pointers or secrets.
// Monitoring reads it, and an upgrade sends it to the next process.
//
//	if err := changes.Validate(); err != nil { … }
//
// Start with snapshot.go.
package snapshot
