package command

import (
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
)

// TestForeignAdminDir checks that no key is sent to an impostor in a world-writable socket directory.
func TestForeignAdminDir(t *testing.T) {
	t.Setenv("XDG_RUNTIME_DIR", t.TempDir())
	dir := adminDir()
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(dir, 0o777); err != nil {
		t.Fatal(err)
	}
	socket := socketPath(dir, 4222)
	listener, err := net.Listen("unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	var requests atomic.Int32
	impostor := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		_, _ = w.Write([]byte("{}"))
	})}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = impostor.Serve(listener)
	}()
	defer func() {
		impostor.Close()
		<-ended
	}()

	_, key, _ := runCommand("", "keys", "generate")
	file := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(file, []byte(key), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, where := range [][]string{{"--node", "4222"}, {"--node", socket}, nil} {
		status, _, stderr := runCommand("", append([]string{"keys", "install", file}, where...)...)
		if status != 1 || !strings.Contains(stderr, dir+" is not a directory of this user alone") {
			t.Errorf("%v: status %d, %s", where, status, stderr)
		}
	}
	if n := requests.Load(); n > 0 {
		t.Errorf("he was told %d times", n)
	}
}
