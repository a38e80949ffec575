package command

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
)

// TestFullDisk temporarily fills the disk that holds the log and the state. The server must keep serving and
// warn the operator.
func TestFullDisk(t *testing.T) {
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=64k"); err != nil {
		t.Skip("no small disk can be made here: ", err)
	}
	t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
	log, filler := filepath.Join(dir, "log"), filepath.Join(dir, "filler")
	s := startMember(t, "a", nil, "-l", log, "--state_dir", filepath.Join(dir, "state"), "-D", "-m", "-1")
	if err := os.WriteFile(filler, make([]byte, 1<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
		t.Fatalf("the disk is not full: %v", err)
	}
	startMember(t, "b", []*server{s}) // causes a write to the state file

	warnings := func() string {
		var health struct{ Warning string }
		s.get("/healthz", &health)
		return health.Warning
	}
	eventually(t, "the server says what is wrong", func() bool {
		greeting(t, s.url()) // causes a log line
		w := warnings()
		return strings.Contains(w, "The log file cannot be written") && strings.Contains(w, "Cannot write to state_dir")
	})
	if got := s.err.String(); strings.Count(got, "\n") != 1 || !strings.Contains(got, "no space left on device") {
		t.Errorf("standard error has %q", got)
	}
	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}
	eventually(t, "all is well again", func() bool { return warnings() == "" })
	if got := readFile(t, log); !regexp.MustCompile(`\[WRN\] \d+ lines are missing here, because of: .*no space left`).MatchString(got) {
		t.Errorf("the log does not tell how many lines are missing:\n%s", got)
	}
}
