// Package certtest issues certificates for tests.
//
//	ca, err := certtest.New(t.TempDir())
//	cert, err := ca.Issue("server", nil)
//
// All code is in authority.go.
package certtest
