// Package testsize lets a test repeat less by default than with `scripts/test --long`.
//
// It is only for repetitions: more seeds, larger sizes, or the same checks in another arrangement. Each feature
// and each seed that has found a fault belongs in the default run.
package testsize

import "os"

// Long reports whether all repetitions are wanted. Set SHOAL_LONG_TESTS=1 to get them from `go test`.
func Long() bool { return os.Getenv("SHOAL_LONG_TESTS") != "" }

// Pick returns long if all repetitions are wanted, and otherwise usual.
func Pick[T any](usual, long T) T {
	if Long() {
		return long
	}
	return usual
}
