package node

import (
	"errors"
	"net"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"shoal/wire/wiretest"
)

// enterNetwork moves the test into a new network namespace, where it may listen on all addresses. This
// affects only the current thread, which ends with the test.
func enterNetwork(t *testing.T) {
	t.Helper()
	runtime.LockOSThread()
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		t.Skip("cannot create a network namespace:", err)
	}
	for _, args := range []string{"link set lo up", "addr add 10.9.8.7/32 dev lo", "addr add fd00:9::7/128 dev lo nodad"} {
		if out, err := exec.Command("ip", strings.Fields(args)...).CombinedOutput(); err != nil {
			t.Skipf("ip %s: %v, %s", args, err, out)
		}
	}
	wiretest.Eventually(t, "the IPv6 address is reachable", func() bool {
		_, err := net.Dial("tcp", "[fd00:9::7]:9")
		return errors.Is(err, syscall.ECONNREFUSED)
	})
}

// forbidIPv6 makes IPv6 sockets fail on this thread, as on a machine without IPv6.
func forbidIPv6(t *testing.T) {
	t.Helper()
	const number, domain = 0, 16 // offsets of the system call number and its first argument
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: number},
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: unix.SYS_SOCKET, Jf: 3},
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: domain},
		{Code: unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K, K: unix.AF_INET6, Jf: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ERRNO | uint32(syscall.EAFNOSUPPORT)},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		t.Skip("system calls cannot be filtered:", err)
	}
	if err := unix.Prctl(unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER, uintptr(unsafe.Pointer(&program)), 0, 0); err != nil {
		t.Skip("system calls cannot be filtered:", err)
	}
}

// TestAddressFamilies connects to a node at every address at which it should listen.
func TestAddressFamilies(t *testing.T) {
	tests := map[string]struct {
		host       string
		noIPv6     bool
		open       []string
		closed     []string
		advertised string
	}{
		"any":          {host: DefaultHost, open: []string{"127.0.0.1", "::1"}, advertised: "10.9.8.7 fd00:9::7"},
		"any of IPv6":  {host: "::", open: []string{"127.0.0.1", "::1"}, advertised: "10.9.8.7 fd00:9::7"},
		"one":          {host: "127.0.0.1", open: []string{"127.0.0.1"}, closed: []string{"::1", "10.9.8.7"}, advertised: "127.0.0.1"},
		"without IPv6": {host: DefaultHost, noIPv6: true, open: []string{"127.0.0.1"}, advertised: "10.9.8.7"},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			enterNetwork(t)
			if tt.noIPv6 {
				forbidIPv6(t)
			}
			n := startNode(t, Options{Host: tt.host, WebSocket: &WebSocketOptions{Port: RandomPort, NoTLS: true}})
			for _, addr := range []net.Addr{n.Addr(), n.WebSocketAddr()} {
				_, port, _ := net.SplitHostPort(addr.String())
				for _, host := range tt.open {
					wantListening(t, host, port)
				}
				for _, host := range tt.closed {
					if nc, err := net.Dial("tcp", net.JoinHostPort(host, port)); err == nil {
						nc.Close()
						t.Errorf("the node also listens on %s", host)
					}
				}
			}
			tcp, web := n.clients.OwnURLs()
			for _, urls := range [][]string{tcp, web} {
				var advertised []string
				for _, url := range urls {
					host, port, _ := net.SplitHostPort(url)
					wantListening(t, host, port)
					advertised = append(advertised, host)
				}
				if got := strings.Join(advertised, " "); got != tt.advertised {
					t.Errorf("clients are sent to %s, want %s", got, tt.advertised)
				}
			}
		})
	}
}

func wantListening(t *testing.T, host, port string) {
	t.Helper()
	nc, err := net.Dial("tcp", net.JoinHostPort(host, port))
	if err != nil {
		t.Error(err)
		return
	}
	nc.Close()
}
