// Package control serves the part of the dashboard that needs a login: details, messages and actions.
//
//	c := control.New(control.Options{Node: n, Monitor: m, …})
//	err := http.Serve(listener, c.Handler(monitor.NewHandler(m))) // adds POST /dashboard/do/NAME
//
// A login yields a token, which the page sends in a header. There is no cookie, so a browser never adds credentials
// to the requests of another page.
//
// Start with server.go, which lists the operations. sessions.go decides who may use them.
package control
