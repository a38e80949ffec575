package command

import (
	"strings"
	"testing"
)

func TestStreamFlags(t *testing.T) {
	for _, tt := range []struct {
		file, args string
		enabled    bool
		dir        string
	}{
		{"", "", false, ""},
		{"", "-js", true, ""},
		{"", "-sd d", true, "d"},
		{"", "--store_dir d -js=false", false, "d"},
		{"jetstream { store_dir: f }", "", true, "f"},
		{"jetstream { store_dir: f }", "-sd d", true, "d"},
		{"jetstream: disabled", "-sd d", false, "d"},
		{"jetstream: disabled", "--jetstream", true, ""},
	} {
		s, _, err := readSettings(writeConfig(t, tt.file), false, strings.Fields(tt.args))
		if err != nil {
			t.Fatal(err)
		}
		if got := s.Node.JetStream; got.Enabled != tt.enabled || got.StoreDir != tt.dir {
			t.Errorf("%+v: got %+v", tt, got)
		}
	}
}
