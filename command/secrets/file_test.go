package secrets

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// TestCreateSecretFile creates the same file from many goroutines. All of them must read the same secret.
func TestCreateSecretFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a", "b", "pass")
	log := slog.New(slog.DiscardHandler)
	const servers = 16
	var secrets [servers]string
	var made [servers]bool
	var wg sync.WaitGroup
	for i := range servers {
		wg.Go(func() {
			var err error
			if made[i], err = CreateFile(path, fmt.Sprint("secret ", i)); err != nil {
				t.Error(err)
			}
			if secrets[i], err = ReadFile(path, "it", log); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	makers := 0
	for i, secret := range secrets {
		if secret != secrets[0] {
			t.Errorf("%q and %q", secret, secrets[0])
		}
		if made[i] {
			makers++
			if want := fmt.Sprint("secret ", i); secret != want {
				t.Errorf("%q was made, the file has %q", want, secret)
			}
		}
	}
	if makers != 1 {
		t.Errorf("%d have made the file", makers)
	}
	for name, mode := range map[string]os.FileMode{path: 0o600, filepath.Dir(path): 0o700} {
		if info, err := os.Stat(name); err != nil || info.Mode().Perm() != mode {
			t.Errorf("%s has mode %v, %v", name, info.Mode(), err)
		}
	}
	if left, _ := os.ReadDir(filepath.Dir(path)); len(left) != 1 {
		t.Errorf("there are %v", left)
	}
}

func TestReadSecretFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "pass")
	var warnings bytes.Buffer
	log := slog.New(slog.NewTextHandler(&warnings, nil))
	if _, err := ReadFile(path, "it", log); err == nil || !strings.Contains(err.Error(), "no such file") {
		t.Errorf("no file: %v", err)
	}
	if err := os.WriteFile(path, []byte("\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := ReadFile(path, "it", log); err == nil || !strings.Contains(err.Error(), "is empty") {
		t.Errorf("an empty file: %v", err)
	}
	if err := os.WriteFile(path, []byte(" a b \r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if secret, err := ReadFile(path, "it", log); secret != " a b " || err != nil || warnings.String() != "" {
		t.Errorf("%q, %v, %s", secret, err, warnings.String())
	}
	if err := os.Chmod(path, 0o604); err != nil {
		t.Fatal(err)
	}
	if _, err := ReadFile(path, "it", log); err != nil || !strings.Contains(warnings.String(), "may read it, change the mode") {
		t.Errorf("%v, %s", err, warnings.String())
	}
}

// TestSecretFileOfOtherUser reads, as root, files that another user may have planted.
func TestSecretFileOfOtherUser(t *testing.T) {
	if os.Getuid() != 0 {
		t.Skip("only root can create files for other users")
	}
	const somebody = 12345
	for _, tt := range []struct {
		name          string
		owner         int
		mode          os.FileMode // directory mode
		refused, warn bool
	}{
		{"of root", 0, 0o777 | os.ModeSticky, false, false},
		{"in a protected directory", somebody, 0o755, false, true},
		{"in a world-writable directory", somebody, 0o777 | os.ModeSticky, true, false},
	} {
		dir := t.TempDir()
		path := filepath.Join(dir, "pass")
		if err := os.WriteFile(path, []byte("s3cret"), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(os.Chown(path, tt.owner, -1), os.Chmod(dir, tt.mode)); err != nil {
			t.Fatal(err)
		}
		var warnings bytes.Buffer
		secret, err := ReadFile(path, "it", slog.New(slog.NewTextHandler(&warnings, nil)))
		if tt.refused != (err != nil) || tt.refused != (secret == "") || tt.warn != strings.Contains(warnings.String(), "user=12345") {
			t.Errorf("%s: %q, %v, %s", tt.name, secret, err, warnings.String())
		}
	}
}
