package clients

import (
	"bytes"
	"errors"
)

// httpMethods are the beginnings of common HTTP requests.
var httpMethods = [][]byte{[]byte("GET /"), []byte("HEAD /"), []byte("POST /"), []byte("PUT /"), []byte("OPTIONS ")}

// isHTTP reports whether b begins like an HTTP request.
func isHTTP(b []byte) bool {
	for _, method := range httpMethods {
		if bytes.HasPrefix(b, method) {
			return true
		}
	}
	return false
}

// errHTTP returns the error to log for an HTTP request on the client port.
func (s *Server) errHTTP() error {
	text := "this port is for NATS clients, and does not speak HTTP"
	if url := s.host.Dashboard(); url != "" {
		text += "; the dashboard is at " + url
	}
	return errors.New(text)
}
