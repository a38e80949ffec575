//go:build race

package compat

// raceDetector is true if the race detector is on, which makes tests much slower.
const raceDetector = true
