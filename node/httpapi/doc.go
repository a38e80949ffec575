// Package httpapi lets programs such as curl publish, subscribe and make requests over HTTP.
//
//	api := &httpapi.Handler{Node: n, Policy: currentPolicy, Next: otherPages}
//	err := http.Serve(listener, api) // POST /pub/SUBJECT, GET /sub/SUBJECT, POST /request/SUBJECT
//
// Each HTTP request is an ordinary client of the node. So it has the same login, account, permissions and limits.
//
// Start with handler.go. policy.go decides which requests are served at all.
package httpapi
