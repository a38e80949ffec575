package migrate

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestBackupAndRestore(t *testing.T) {
	s, dir := start(t), filepath.Join(t.TempDir(), "new")
	s.do(t, `$JS.API.STREAM.CREATE.S {"name":"S","subjects":["s.*"]}`, "s.a 1", "s.b 2", createConsumer)
	want := s.contents(t)
	transfer := Transfer{Conn: s.conn, Progress: func(uint64, uint64) {}}
	save := func(stream, want string) {
		t.Helper()
		state, err := transfer.Backup(t.Context(), stream, dir)
		if got := fmt.Sprint(state.Msgs, state.Consumers, err); !strings.Contains(got, want) {
			t.Fatalf("got %s, want %s", got, want)
		}
	}
	restore := func(want string) {
		t.Helper()
		_, state, err := transfer.Restore(t.Context(), dir, 1)
		if got := fmt.Sprint(state.Msgs, state.Consumers, err); !strings.Contains(got, want) {
			t.Fatalf("got %s, want %s", got, want)
		}
	}
	save("a.b", "not a stream name")
	save("T", "not found")
	restore("no complete backup")
	save("S", "2 1 <nil>")
	save("S", "not empty")
	restore("already in use")
	s.do(t, "$JS.API.STREAM.DELETE.S")
	restore("2 1 <nil>")
	if got := s.contents(t); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	s.do(t, "$JS.API.STREAM.DELETE.S")
	for _, tt := range []struct{ file, content, want string }{
		{archiveFile, "", "incomplete"},
		{newArchiveFile, "not an archive", "corrupt"},
		{headFile, "{}", "does not describe"},
	} {
		check(t, os.WriteFile(filepath.Join(dir, tt.file), []byte(tt.content), 0o600))
		restore(tt.want)
	}
}
