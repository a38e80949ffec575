package transport

import (
	"iter"
	"strings"
	"testing"
)

func TestNewEngineErrors(t *testing.T) {
	for _, tt := range []struct {
		field   string
		options Options
		clients iter.Seq2[*Conn, string]
	}{
		{"PendingBudget", Options{}, noClients},
		{"PendingBudget", Options{PendingBudget: -1}, noClients},
		{"WideFanOut", Options{PendingBudget: 1, WideFanOut: -1}, noClients},
		{"MaxPause", Options{PendingBudget: 1, MaxPause: -1}, noClients},
		{"clients", Options{PendingBudget: 1}, nil},
	} {
		if e, err := NewEngine(tt.options, tt.clients); e != nil || err == nil || !strings.Contains(err.Error(), tt.field) {
			t.Errorf("%+v: got %v, want an error that names %s", tt.options, err, tt.field)
		}
	}
}
