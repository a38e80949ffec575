// Package chaos injects faults into a cluster in a [lab] and measures the effect on its clients.
//
//	shoal := chaos.Contestant{Name: "shoal", Kind: broker.Shoal}
//	outcome, err := chaos.Kill(shoal, settings) // or Leave, Freeze, Partition, Busy
//
// Start reading at scenario.go.
package chaos
