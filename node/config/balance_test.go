package config

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

func TestBalance(t *testing.T) {
	for text, want := range map[string]string{"balance: on": "[]", "balance: off": "[balance = off (was on)]"} {
		path := filepath.Join(t.TempDir(), "shoal.conf")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		s, _, err := Load(path, false)
		if err != nil {
			t.Fatal(err)
		}
		before := *s
		before.NoBalance = false
		if got := fmt.Sprint(Diff(&before, s)); got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}
