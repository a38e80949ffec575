package command

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"shoal/node"
	"shoal/scripts/testsize"
)

func TestAvailableMemory(t *testing.T) {
	t.Setenv(memoryLimitVariable, "")
	const (
		meminfo = "MemTotal:       24683712 kB\nMemFree:        100 kB\n"
		v1      = "36 32 0:33 %s /sys/fs/cgroup/memory rw,relatime - cgroup cgroup rw,memory\n" +
			"33 32 0:30 / /sys/fs/cgroup/cpu rw,relatime - cgroup cgroup rw,cpu\n"
		v2 = "30 23 0:26 %s /sys/fs/cgroup rw,nosuid shared:4 - cgroup2 cgroup2 rw,nsdelegate\n"
	)
	for _, tt := range []struct {
		name, groups, mounts string
		limits               map[string]string
		want                 int // MiB
	}{
		{"nothing known of cgroups", "", "", nil, 24105},
		{"no limit", "0::/system.slice/shoal.service\n", fmt.Sprintf(v2, "/"),
			map[string]string{"system.slice/shoal.service/memory.max": "max\n"}, 24105},
		{"version 2, in a service", "0::/system.slice/shoal.service\n", fmt.Sprintf(v2, "/"),
			map[string]string{"system.slice/shoal.service/memory.max": "536870912\n"}, 512},
		{"the group above allows less", "0::/a/b/c\n", fmt.Sprintf(v2, "/"),
			map[string]string{"a/b/c/memory.max": "536870912\n", "a/b/memory.max": "max\n", "a/memory.max": "268435456\n"}, 256},
		{"slowed down before the limit", "0::/a\n", fmt.Sprintf(v2, "/"),
			map[string]string{"a/memory.max": "536870912\n", "a/memory.high": "402653184\n"}, 384},
		{"version 2, in a container", "0::/\n", fmt.Sprintf(v2, "/"), map[string]string{"memory.max": "536870912\n"}, 512},
		{"and with the names of the machine", "0::/../../docker/x\n", fmt.Sprintf(v2, "/docker/x"), map[string]string{"memory.max": "536870912\n"}, 512},
		{"version 1, in a container", "5:cpu:/docker/x\n4:memory:/docker/x\n", fmt.Sprintf(v1, "/docker/x"),
			map[string]string{"memory/memory.limit_in_bytes": "536870912\n"}, 512},
		{"version 1, nested", "4:memory:/a/b\n0::/\n", fmt.Sprintf(v1, "/") + fmt.Sprintf(v2, "/"),
			map[string]string{"memory/a/b/memory.limit_in_bytes": "9223372036854771712\n", "memory/a/memory.limit_in_bytes": "536870912\n"}, 512},
	} {
		root := fstest.MapFS{
			"proc/meminfo":        {Data: []byte(meminfo)},
			"proc/self/cgroup":    {Data: []byte(tt.groups)},
			"proc/self/mountinfo": {Data: []byte(tt.mounts)},
		}
		for path, text := range tt.limits {
			root["sys/fs/cgroup/"+path] = &fstest.MapFile{Data: []byte(text)}
		}
		if got := availableMemory(root); got.bytes>>20 != tt.want {
			t.Errorf("%s: %d MiB (%s), want %d", tt.name, got.bytes>>20, got.source, tt.want)
		}
	}
	if got := availableMemory(fstest.MapFS{}); got.bytes != 0 {
		t.Errorf("without any files the limit is %v", got)
	}
}

func TestPendingBudget(t *testing.T) {
	for mebibytes, want := range map[int]int{0: node.DefaultPendingBudget, 16: 8 << 20, 512: 128 << 20, 2001: 500 << 20, 24105: 1 << 30} {
		if got := pendingBudget(memoryLimit{bytes: mebibytes << 20}); got != want {
			t.Errorf("of %d MiB, %d bytes may wait, want %d", mebibytes, got, want)
		}
	}
}

// memoryCgroup creates a cgroup with a memory limit and returns its directory, or "" if that is not possible.
func memoryCgroup(t *testing.T, limit int) string {
	t.Helper()
	groups, _ := os.ReadFile("/proc/self/cgroup")
	mounts, _ := os.ReadFile("/proc/self/mountinfo")
	for line := range strings.Lines(string(mounts)) {
		m, ok := parseCgroupMount(line)
		if !ok {
			continue
		}
		dir := filepath.Join(m.directory(string(groups)), "shoal-test-"+strconv.Itoa(os.Getpid()))
		if os.Mkdir(dir, 0o755) != nil {
			continue
		}
		t.Cleanup(func() {
			eventually(t, "the cgroup can be removed", func() bool { return os.Remove(dir) == nil })
		})
		if os.WriteFile(filepath.Join(dir, m.limits[0]), []byte(strconv.Itoa(limit)), 0) == nil {
			return dir
		}
	}
	return ""
}

// TestLittleMemory limits a server to 512 MiB and sends different large messages to clients that never read.
// The server must survive and keep serving a client that reads.
func TestLittleMemory(t *testing.T) {
	sizes := []struct{ publishers, sleepers int }{{10, 40}, {1, 14}}
	for _, tt := range testsize.Pick(sizes[:1], sizes) {
		t.Run(fmt.Sprintf("%d to %d", tt.publishers, tt.sleepers), func(t *testing.T) { testLittleMemory(t, tt.publishers, tt.sleepers) })
	}
}

func testLittleMemory(t *testing.T, publishers, sleepers int) {
	const (
		limit    = 512 << 20
		messages = 900
		size     = 1 << 20
	)
	group := memoryCgroup(t, limit)
	if group == "" {
		t.Log("cannot create a cgroup, using GOMEMLIMIT instead")
		t.Setenv(memoryLimitVariable, strconv.Itoa(limit))
	}
	s := startServerIn(t, group)
	connect := func(send string) (net.Conn, *bufio.Reader) {
		nc, err := net.Dial("tcp", strings.TrimPrefix(s.url(), "nats://"))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { nc.Close() })
		nc.SetDeadline(time.Now().Add(5 * testTimeout))
		r := bufio.NewReader(nc)
		fmt.Fprint(nc, `CONNECT {"verbose":false}`+"\r\n"+send+"PING\r\n")
		for line := ""; line != "PONG\r\n"; {
			if line, err = r.ReadString('\n'); err != nil {
				t.Fatal(err)
			}
		}
		return nc, r
	}
	for i := range sleepers {
		connect(fmt.Sprintf("SUB sleeper.%d 1\r\n", i))
	}
	awake, reader := connect("SUB awake 1\r\n")
	payload := append(bytes.Repeat([]byte("x"), size), "\r\n"...)
	results := make(chan error, publishers)
	for p := range publishers {
		nc, _ := connect("")
		go func() {
			for i := p; i < messages; i += publishers {
				fmt.Fprintf(nc, "PUB sleeper.%d %d\r\n", i%sleepers, size)
				if _, err := nc.Write(payload); err != nil {
					results <- err
					return
				}
			}
			results <- nil
		}()
	}
	for left := publishers; left > 0; {
		fmt.Fprint(awake, "PUB awake 2\r\nhi\r\n")
		for _, want := range []string{"MSG awake 1 2\r\n", "hi\r\n"} {
			got, err := reader.ReadString('\n')
			for got == "PING\r\n" {
				got, err = reader.ReadString('\n')
			}
			if got != want {
				t.Fatalf("the reading client gets %q, %v", got, err)
			}
		}
		select {
		case err := <-results:
			if err != nil {
				t.Fatalf("a publisher: %v", err)
			}
			left--
		default:
		}
	}
	status := readFile(t, fmt.Sprintf("/proc/%d/status", s.cmd.Process.Pid))
	_, peak, _ := strings.Cut(status, "VmHWM:")
	kib, err := strconv.Atoi(strings.Fields(peak)[0])
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("the server took %d MiB at most", kib>>10)
	if kib<<10 > limit/10*9 {
		t.Errorf("the server took %d MiB of %d", kib>>10, limit>>20)
	}
}

// TestMemoryLimitChanges lowers the limit of the cgroup that a server is in.
func TestMemoryLimitChanges(t *testing.T) {
	group := memoryCgroup(t, 512<<20)
	if group == "" {
		t.Skip("no cgroup can be made here")
	}
	s := startServerIn(t, group)
	for _, file := range []string{"memory.max", "memory.limit_in_bytes"} {
		if path := filepath.Join(group, file); exists(path) {
			if err := os.WriteFile(path, []byte(strconv.Itoa(256<<20)), 0); err != nil {
				t.Fatal(err)
			}
		}
	}
	eventually(t, "the server applies the new limit", func() bool {
		return strings.Contains(s.err.String(), "Memory: 256 MiB (cgroup limit). The server uses up to 192 MiB, 64 MiB of it")
	})
}

// startServerIn is like startServer, but runs the server in a cgroup.
func startServerIn(t *testing.T, group string, args ...string) *server {
	if group == "" {
		return startServer(t, args...)
	}
	shell := exec.Command("sh", "-c", `echo $$ >"$0/cgroup.procs" && exec "$@"`, group, binary)
	return startServerBy(t, shell, args...)
}

// TestFewFiles limits a server to 64 open files. The server must report the resulting client limit and
// enforce it.
func TestFewFiles(t *testing.T) {
	s := startServerBy(t, exec.Command("sh", "-c", `ulimit -n 64 && exec "$0" "$@"`, binary), "-m", "-1")
	const warning = "Only 64 files may be open, so 40 clients at most; raise LimitNOFILE or ulimit -n"
	if log := s.err.String(); strings.Count(log, "[WRN] "+warning) != 1 {
		t.Errorf("the log does not have %q", warning)
	}
	var varz struct {
		MaxConnections int `json:"max_connections"`
	}
	if s.get("/varz", &varz); varz.MaxConnections != 40 {
		t.Errorf("max_connections is %d", varz.MaxConnections)
	}
	var health struct{ Warning, Error string }
	if status := s.get("/healthz", &health); status != http.StatusOK || health.Warning != warning {
		t.Errorf("the health is %d, %+v", status, health)
	}
	clients := make([]net.Conn, 40)
	connect := func() (nc net.Conn, served bool) {
		nc, err := net.Dial("tcp", strings.TrimPrefix(s.url(), "nats://"))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { nc.Close() })
		nc.SetDeadline(time.Now().Add(testTimeout))
		fmt.Fprint(nc, `CONNECT {"verbose":false}`+"\r\nPING\r\n")
		r := bufio.NewReader(nc)
		for {
			switch line, err := r.ReadString('\n'); {
			case errors.Is(err, os.ErrDeadlineExceeded):
				t.Fatal("a client timed out")
			case err != nil:
				return nc, false
			case line == "PONG\r\n":
				return nc, true
			}
		}
	}
	for i := range clients {
		var served bool
		if clients[i], served = connect(); !served {
			t.Fatalf("client %d is refused", i+1)
		}
	}
	if _, served := connect(); served {
		t.Error("there is one client too many")
	}
	if status := s.get("/healthz", &health); status != http.StatusServiceUnavailable || !strings.Contains(health.Error, "40 clients") {
		t.Errorf("with 40 clients the health is %d, %+v", status, health)
	}
	clients[0].Close()
	eventually(t, "there is room again", func() bool { return s.get("/healthz", &health) == http.StatusOK })
}

// TestSoftFileLimit checks that only the hard limit applies.
func TestSoftFileLimit(t *testing.T) {
	s := startServerBy(t, exec.Command("sh", "-c", `ulimit -Sn 64 && exec "$0" "$@"`, binary))
	if log := s.err.String(); strings.Contains(log, "files may be open") {
		t.Error("the server warns of a limit that it can raise")
	}
}

// get decodes a monitoring page into answer and returns the HTTP status.
func (s *server) get(path string, answer any) int {
	s.t.Helper()
	r, err := http.Get(s.urls.Monitoring[0] + path)
	if err != nil {
		s.t.Fatal(err)
	}
	defer r.Body.Close()
	if err := json.NewDecoder(r.Body).Decode(answer); err != nil {
		s.t.Fatal(err)
	}
	return r.StatusCode
}
