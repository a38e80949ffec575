package clients

import (
	"bytes"
	"errors"
)

// httpMethods are the first words of what a browser, or a program that speaks HTTP, sends.
var httpMethods = [][]byte{[]byte("GET /"), []byte("HEAD /"), []byte("POST /"), []byte("PUT /"), []byte("OPTIONS ")}

// speaksHTTP reports whether the first bytes of a client are those of an HTTP request.
func speaksHTTP(b []byte) bool {
	for _, method := range httpMethods {
		if bytes.HasPrefix(b, method) {
			return true
		}
	}
	return false
}

// errHTTP returns why a client that speaks HTTP is refused.
func (s *Server) errHTTP() error {
	text := "this port is for NATS clients, and does not speak HTTP"
	if url := s.host.Dashboard(); url != "" {
		text += "; the dashboard is at " + url
	}
	return errors.New(text)
}
