package node

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"shoal/node/auth"
	"shoal/wire/wiretest"
)

// fewFilesEnv is set in the child process of TestFewFiles.
const fewFilesEnv = "SHOAL_TEST_FEW_FILES"

// TestFewFiles connects more clients than the server has file descriptors. Each must be served or refused.
func TestFewFiles(t *testing.T) {
	t.Parallel()
	if os.Getenv(fewFilesEnv) != "" {
		serveWithFewFiles(t)
		return
	}
	server := exec.Command(os.Args[0], "-test.run=^TestFewFiles$", "-test.v")
	server.Env = append(os.Environ(), fewFilesEnv+"=1")
	server.Stderr = os.Stderr
	stdin, err := server.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	output, err := server.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewScanner(output)
	answer := func() string {
		for lines.Scan() {
			if _, said, ok := strings.Cut(lines.Text(), "server: "); ok {
				return said
			}
		}
		t.Fatal("the server's output ended")
		return ""
	}
	accepting := func() string {
		fmt.Fprintln(stdin)
		return answer()
	}
	t.Cleanup(func() {
		stdin.Close()
		for lines.Scan() {
		}
		if err := server.Wait(); err != nil {
			t.Error(err)
		}
	})
	addr := answer()
	if got := accepting(); got != "true" {
		t.Errorf("Accepting = %s at the start, want true", got)
	}

	served, refused := 0, 0
	var clients []net.Conn
	tryLogin := func() (in bool) {
		nc, err := net.Dial("tcp", addr)
		if err != nil {
			t.Fatal(err)
		}
		clients = append(clients, nc)
		nc.SetDeadline(time.Now().Add(wiretest.Timeout))
		r := bufio.NewReader(nc)
		info, err := r.ReadString('\n')
		if err != nil {
			t.Fatalf("client %d gets %q, %v", len(clients), info, err)
		}
		if strings.HasSuffix(info, "\r\n") { // the INFO for a refused client ends with a bare LF
			io.WriteString(nc, login("u", "p")+"PING\r\n")
		}
		switch line, err := r.ReadString('\n'); line {
		case "PONG\r\n":
			return true
		case "-ERR 'maximum connections exceeded'\r\n":
			nc.Close()
			return false
		default:
			t.Fatalf("client %d gets %q, %v", len(clients), line, err)
			return false
		}
	}
	for range 80 {
		if tryLogin() {
			served++
		} else {
			refused++
		}
	}
	if served < 20 || refused < 20 {
		t.Errorf("%d clients are served, %d refused", served, refused)
	}
	if got := accepting(); got != "false" {
		t.Errorf("Accepting = %s at the limit, want false", got)
	}
	for _, nc := range clients {
		nc.Close()
	}
	wiretest.Eventually(t, "the node accepts clients again", func() bool { return accepting() == "true" })
	if !tryLogin() {
		t.Error("a client is refused although files are free")
	}
}

// serveWithFewFiles runs in the child process. For each input line, it prints whether the node accepts
// clients.
func serveWithFewFiles(t *testing.T) {
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: 64, Max: 64}); err != nil {
		t.Fatal(err)
	}
	n := startNode(t, Options{Authenticator: users(t, auth.User{Name: "u"})})
	fmt.Println("server:", n.Addr())
	for stdin := bufio.NewScanner(os.Stdin); stdin.Scan(); {
		fmt.Println("server:", n.Accepting())
	}
}

// TestShortLingerWithFewFiles checks that a refused connection is closed early when lingering connections use
// too many file descriptors.
func TestShortLingerWithFewFiles(t *testing.T) {
	n := startNode(t, Options{MaxConnections: -1, OpenFiles: 7}) // one lingering connection exceeds an eighth of the files
	const lingerTime = 200 * time.Millisecond
	wiretest.Eventually(t, "a refused connection is closed early", func() bool {
		began := time.Now()
		nc, err := net.Dial("tcp", n.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer nc.Close()
		nc.SetDeadline(began.Add(wiretest.Timeout))
		if said, err := io.ReadAll(nc); err != nil || !strings.HasSuffix(string(said), "-ERR 'maximum connections exceeded'\r\n") {
			t.Fatalf("got %q, %v", said, err)
		}
		for ; err == nil; time.Sleep(time.Millisecond) {
			_, err = nc.Write([]byte("x")) // discarded until the server closes the connection
		}
		return time.Since(began) < lingerTime
	})
}

// TestAccepting checks that Accepting is false only while the connection limit is reached.
func TestAccepting(t *testing.T) {
	t.Parallel()
	n := startNode(t, Options{MaxConnections: 1})
	if !n.Accepting() {
		t.Error("an empty node does not accept clients")
	}
	p := dial(t, n, wiretest.ConnectQuiet)
	p.Sync()
	if n.Accepting() {
		t.Error("the node accepts clients at its limit")
	}
	p.Conn.Close()
	wiretest.Eventually(t, "the node accepts clients again", n.Accepting)
}
