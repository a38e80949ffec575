// Package streamchaos injects faults into a cluster with a replicated stream under load, and then compares every
// replica with what the clients were promised.
//
//	for _, s := range streamchaos.Scenarios() {
//		outcome, err := s.Run(ctx, shoal, settings)
//	}
//
// docs/chaos.md describes the method. Start reading at scenarios.go, and then run.go.
package streamchaos
