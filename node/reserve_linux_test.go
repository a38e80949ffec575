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

// enterNetwork puts the test into a network of its own, where it may listen on all addresses. That holds for the
// thread alone, which ends with the test: other goroutines stay where they are.
func enterNetwork(t *testing.T) {
	t.Helper()
	runtime.LockOSThread()
	if err := unix.Unshare(unix.CLONE_NEWNET); err != nil {
		t.Skip("a network namespace cannot be had:", err)
	}
	for _, args := range []string{"link set lo up", "addr add 10.9.8.7/32 dev lo", "addr add fd00:9::7/128 dev lo nodad"} {
		if out, err := exec.Command("ip", strings.Fields(args)...).CombinedOutput(); err != nil {
			t.Skipf("ip %s: %v, %s", args, err, out)
		}
	}
	wiretest.Eventually(t, "packets to the address of IPv6 arrive", func() bool {
		_, err := net.Dial("tcp", "[fd00:9::7]:9")
		return errors.Is(err, syscall.ECONNREFUSED)
	})
}

// forbidIPv6 lets the thread open no more sockets of IPv6, as on a machine that has none.
func forbidIPv6(t *testing.T) {
	t.Helper()
	const number, domain = 0, 16 // where a filter finds the system call and its first argument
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
		host string
		no6  bool
		at   []string
		not  []string
		told string
	}{
		"any":          {host: DefaultHost, at: []string{"127.0.0.1", "::1"}, told: "10.9.8.7 fd00:9::7"},
		"any of IPv6":  {host: "::", at: []string{"127.0.0.1", "::1"}, told: "10.9.8.7 fd00:9::7"},
		"one":          {host: "127.0.0.1", at: []string{"127.0.0.1"}, not: []string{"::1", "10.9.8.7"}, told: "127.0.0.1"},
		"without IPv6": {host: DefaultHost, no6: true, at: []string{"127.0.0.1"}, told: "10.9.8.7"},
	}
	for name, tt := range tests {
		t.Run(name, func(t *testing.T) {
			enterNetwork(t)
			if tt.no6 {
				forbidIPv6(t)
			}
			n := startNode(t, Options{Host: tt.host, WebSocket: &WebSocketOptions{Port: RandomPort, NoTLS: true}})
			for _, addr := range []net.Addr{n.Addr(), n.WebSocketAddr()} {
				_, port, _ := net.SplitHostPort(addr.String())
				for _, host := range tt.at {
					connect(t, host, port)
				}
				for _, host := range tt.not {
					if nc, err := net.Dial("tcp", net.JoinHostPort(host, port)); err == nil {
						nc.Close()
						t.Errorf("it listens on %s as well", host)
					}
				}
			}
			tcp, web := n.clients.OwnURLs()
			for _, urls := range [][]string{tcp, web} {
				var told []string
				for _, url := range urls {
					host, port, _ := net.SplitHostPort(url)
					connect(t, host, port)
					told = append(told, host)
				}
				if got := strings.Join(told, " "); got != tt.told {
					t.Errorf("clients are sent to %s, want %s", got, tt.told)
				}
			}
		})
	}
}

func connect(t *testing.T, host, port string) {
	t.Helper()
	nc, err := net.Dial("tcp", net.JoinHostPort(host, port))
	if err != nil {
		t.Error(err)
		return
	}
	nc.Close()
}
