// Package monitor reports the state of a running node in the formats that NATS tools and Prometheus read.
//
//	m := monitor.New(source)
//	defer m.StartSampling()()                          // record the rates that dashboards show
//	varz := m.Varz()                                   // one report as a Go value
//	err := http.Serve(listener, monitor.NewHandler(m)) // all reports, the metrics and the dashboard
//
// The handler is read-only and has no authentication, so serve it only on a trusted network.
//
// Start with handler.go, which lists the endpoints. Most reports have a file named after their path.
package monitor
