//go:build linux

package main

import (
	"debug/buildinfo"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"
)

// The versions that scripts/test-release builds in the checkouts "first" and "again", and in "next".
const firstVersion, nextVersion = "1.0.0-rc.1", "1.0.0"

// prepared returns the path of a file that scripts/test-release has made. ARCH stands for the architecture.
func prepared(t *testing.T, name string) string {
	dir := os.Getenv("RELEASE_TEST_DIR")
	if dir == "" {
		t.Skip("scripts/test-release runs this test")
	}
	return filepath.Join(dir, strings.ReplaceAll(name, "ARCH", runtime.GOARCH))
}

// artifact returns the path of a file of the first release.
func artifact(t *testing.T, suffix string) string {
	return prepared(t, "first/dist/shoal-"+firstVersion+suffix)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// shell returns a command that runs script in dir.
func shell(dir, script string, args ...string) *exec.Cmd {
	cmd := exec.Command("sh", append([]string{"-ec", script, "sh"}, args...)...)
	cmd.Dir = dir
	return cmd
}

// expect runs a command that must succeed and print all of want. It returns the output.
func expect(t *testing.T, cmd *exec.Cmd, want ...string) string {
	t.Helper()
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	for _, text := range want {
		if !strings.Contains(string(out), text) {
			t.Errorf("%s does not print %q:\n%s", cmd, text, out)
		}
	}
	return string(out)
}

func eventually(t *testing.T, what string, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); !done(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("timed out waiting until " + what)
		}
	}
}

// process runs in the background until the test ends.
type process struct {
	*exec.Cmd
	t       *testing.T
	logFile string
	done    chan struct{}
}

func start(t *testing.T, cmd *exec.Cmd) *process {
	t.Helper()
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	must(t, err)
	defer log.Close()
	cmd.Stdout, cmd.Stderr = log, log
	must(t, cmd.Start())
	p := &process{cmd, t, log.Name(), make(chan struct{})}
	go func() {
		defer close(p.done)
		cmd.Wait()
	}()
	t.Cleanup(func() {
		cmd.Process.Signal(syscall.SIGTERM)
		defer time.AfterFunc(time.Minute, func() { cmd.Process.Kill() }).Stop()
		<-p.done
		if t.Failed() {
			t.Logf("%s:\n%s", cmd, p.log())
		}
	})
	return p
}

func (p *process) log() string {
	text, _ := os.ReadFile(p.logFile)
	return string(text)
}

func (p *process) exited() bool {
	select {
	case <-p.done:
		return true
	default:
		return false
	}
}

// await waits until the process has printed text.
func (p *process) await(text string) {
	p.t.Helper()
	eventually(p.t, "the log has "+text, func() bool { return p.exited() || strings.Contains(p.log(), text) })
	if !strings.Contains(p.log(), text) {
		p.t.Fatalf("the process ended before it printed %q", text)
	}
}

// awaitExit waits for the process, which must succeed.
func (p *process) awaitExit() {
	p.t.Helper()
	if eventually(p.t, "the process ends", p.exited); !p.ProcessState.Success() {
		p.t.Fatal(p.ProcessState)
	}
}

func TestSameBytes(t *testing.T) {
	expect(t, shell(prepared(t, ""), "diff -r first/dist again/dist; cd first/dist; sha256sum -c SHA256SUMS"),
		".deb: OK", ".rpm: OK", ".tar.gz: OK", ".tar: OK", "MODULES.txt: OK")
}

func TestArchive(t *testing.T) {
	dir := t.TempDir()
	expect(t, shell(dir, `tar -xf "$1" --strip-components 1; bin/shoal -v`, artifact(t, "-linux-ARCH.tar.gz")), "shoal version "+firstVersion)
	info, err := buildinfo.ReadFile(dir + "/bin/shoal")
	must(t, err)
	var modules []string
	for _, m := range info.Deps {
		modules = append(modules, m.Path+" "+m.Version+" "+m.Sum)
	}
	for _, list := range []string{prepared(t, "first/dist/MODULES.txt"), dir + "/share/doc/shoal/THIRD-PARTY-LICENSES"} {
		expect(t, exec.Command("grep", " h1:", list), modules...)
	}
	expect(t, shell(dir, "mandoc -T lint -W warning share/"+manualPage))

	for typed, want := range map[string]string{"hea": "health", "-js --store_": "--store_dir", "kv hi": "history", "stream add A --repl": "--replicas"} {
		expect(t, exec.Command("fish", "-Nc", "set -p PATH $argv[1]/bin; source $argv[1]/share/fish/*/*; complete -C $argv[2]", dir, "shoal "+typed), want)
		// zsh completes only in a terminal.
		expect(t, exec.Command("timeout", "60", "zsh", "-fc", `zmodload zsh/zpty; zpty z zsh -f
			zpty -w z "fpath+=($1/share/zsh/site-functions); autoload compinit; compinit -uD; shoal() { echo got:\$@:\$?; }"
			zpty -w z "shoal $2"$'\t'; zpty -r z out '*got:*:0*'; echo $out`, "zsh", dir, typed), want+":0")
	}
}

// TestBadInput checks that a release that fails says why, and leaves the previous dist/ as it was.
func TestBadInput(t *testing.T) {
	const release, commit = " scripts/release 2.0.0 linux/" + runtime.GOARCH, "git -c user.name=t -c user.email=t@localhost commit -qam t;"
	for _, tt := range []struct{ script, want string }{
		{"scripts/release", "usage:"},
		{"scripts/release 1.2", "is not a version"},
		{"scripts/release 1.2.3 plan9/386", "is not a target"},
		{"echo >>main.go;" + release, "uncommitted changes"},
		{"touch new.go;" + release, "uncommitted changes"},
		{"rm -rf .git;" + release, "not a git checkout"},
		{"mkdir bin; ln -s $(which bash dirname git tar) bin; PATH=$PWD/bin" + release, "go is not installed"},
		{"GOPROXY=off GOMODCACHE=$PWD/.run/modules" + release, "cannot build scripts/packager"},
		{"rm .run/release/debian/*; DEBIAN_MIRROR=file:/nowhere" + release, "cannot get busybox-static"},
		{"echo | tee -a .run/release/debian/*;" + release, "has the checksum"},
		{"rm deploy/package/postinstall;" + commit + release, "postinstall"}, // fails after the first file is written
	} {
		t.Run(tt.want, func(t *testing.T) {
			dir, first := t.TempDir(), prepared(t, "first")
			expect(t, shell(dir, `cp -RL "$1"/. .`, first))
			if out, err := shell(dir, tt.script).CombinedOutput(); err == nil || !strings.Contains(string(out), tt.want) {
				t.Errorf("%s: %v\n%s", tt.script, err, out)
			}
			expect(t, shell(dir, `diff -r "$1/dist" dist; test "$(ls .run/release)" = debian`, first))
		})
	}
}
