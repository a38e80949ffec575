//go:build race

package pubsub

func init() { raceEnabled = true }
