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

// withFewFiles says that this process is the one that TestFewFiles has started.
const withFewFiles = "SHOAL_TEST_FEW_FILES"

// TestFewFiles has more clients come than the process can have descriptors. All get an answer.
func TestFewFiles(t *testing.T) {
	if os.Getenv(withFewFiles) != "" {
		serveWithFewFiles(t)
		return
	}
	server := exec.Command(os.Args[0], "-test.run=^TestFewFiles$", "-test.v")
	server.Env = append(os.Environ(), withFewFiles+"=1")
	server.Stderr = os.Stderr
	orders, err := server.StdinPipe()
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
		t.Fatal("the server says nothing more")
		return ""
	}
	accepting := func() string {
		fmt.Fprintln(orders)
		return answer()
	}
	t.Cleanup(func() {
		orders.Close()
		for lines.Scan() {
		}
		if err := server.Wait(); err != nil {
			t.Error(err)
		}
	})
	addr := answer()
	if got := accepting(); got != "true" {
		t.Errorf("at the beginning, whether it accepts clients is %s", got)
	}

	served, refused := 0, 0
	var clients []net.Conn
	come := func() (in bool) {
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
		if strings.HasSuffix(info, "\r\n") { // see sendAway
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
		if come() {
			served++
		} else {
			refused++
		}
	}
	if served < 20 || refused < 20 {
		t.Errorf("%d clients are served, %d refused", served, refused)
	}
	if got := accepting(); got != "false" {
		t.Errorf("in the end, whether it accepts clients is %s", got)
	}
	for _, nc := range clients {
		nc.Close()
	}
	wiretest.Eventually(t, "it accepts clients again", func() bool { return accepting() == "true" })
	if !come() {
		t.Error("nobody can come any more")
	}
}

// serveWithFewFiles is the other process. For each line that it reads it says whether clients can come.
func serveWithFewFiles(t *testing.T) {
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: 64, Max: 64}); err != nil {
		t.Fatal(err)
	}
	n := startNode(t, Options{Authenticator: users(t, auth.User{Name: "u"})})
	fmt.Println("server:", n.Addr())
	for orders := bufio.NewScanner(os.Stdin); orders.Scan(); {
		fmt.Println("server:", n.Accepting())
	}
}

// TestRefusedInHaste has many connections linger already that were sent an error. One more is closed sooner than a few are.
func TestRefusedInHaste(t *testing.T) {
	n := startNode(t, Options{MaxConnections: -1, OpenFiles: 7}) // one lingering connection is more than an eighth
	const lingerTime = 200 * time.Millisecond
	wiretest.Eventually(t, "somebody who is refused, and stays, is closed in haste", func() bool {
		began := time.Now()
		nc, err := net.Dial("tcp", n.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer nc.Close()
		nc.SetDeadline(began.Add(wiretest.Timeout))
		if said, err := io.ReadAll(nc); err != nil || !strings.HasSuffix(string(said), "-ERR 'maximum connections exceeded'\r\n") {
			t.Fatalf("it gets %q, %v", said, err)
		}
		for ; err == nil; time.Sleep(time.Millisecond) {
			_, err = nc.Write([]byte("x")) // is dropped until the connection is closed
		}
		return time.Since(began) < lingerTime
	})
}
