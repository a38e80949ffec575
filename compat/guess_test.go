package compat

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"shoal/compat/internal/broker"
)

var (
	guessTime = flag.Duration("guess", 2*time.Second, "how long TestGuessers sends wrong passwords")
	guessKind = flag.String("guesskind", "shoal", "the server that TestGuessers attacks: shoal or nats-server")
)

// Parameters of the password guessers and of the legitimate client pair.
const (
	guessers     = 50
	guessRate    = 10_000 // per second
	pairRate     = 1_000  // messages per second
	guesserEnv   = "COMPAT_GUESSER"
	guessPayload = 8
)

// TestGuessers sends 10,000 wrong passwords per second from 50 connections while two clients exchange
// messages. All messages must arrive, and the server must not leak memory. The test logs the latency on the
// attacked server and on a control server, which shows the effect of machine load. Refusals are delayed, so
// the guessers wait for them in one run and not in the other. Use -guess=10s for more reliable numbers.
func TestGuessers(t *testing.T) {
	t.Parallel()
	kind := underTest()
	if *guessKind == broker.Oracle.Name {
		kind = broker.Oracle
	}
	// A server finishes the current hashes before it exits. At the default cost that takes too long on a busy
	// machine, so only measurements use it.
	hash := "$2a$08$jTh0ApJSZbJbALGd4PlTnOltNL5oziSy6EKhgJuSDs/HipUuzB/lG"
	if flagGiven("guess") {
		hash = "$2a$11$SAjWL8BmZlpUYuDp6Tx9L.PoTgJ1VIHmAuxsWrDjjBuRVKHy8mxnC"
	}
	for _, tt := range []struct {
		name, password string
		wait           bool
	}{
		{"clear", "right", false},
		{"clear, waiting", "right", true},
		{"hashed", hash, false},
		{"hashed, waiting", hash, true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if kind.Name == broker.Oracle.Name && tt.password == hash {
				t.Skip("nats-server would hash for minutes")
			}
			config := fmt.Sprintf("authorization { users: [ { user: works, password: works }, { user: u, password: %q } ] }\n", tt.password)
			settings := broker.Settings{}
			settings.AddConfig(config)
			server := startServer(t, kind, settings)
			control := startServer(t, kind, settings)
			both := []*pair{newPair(t, server.Addr), newPair(t, control.Addr)}
			runPairs(t, both, time.Second) // warms up
			quiet := runPairs(t, both, *guessTime)
			before, err := server.RSS()
			must(t, err)
			end := startGuessers(t, server.Addr, tt.wait)
			runPairs(t, both, 500*time.Millisecond)
			used := cpuTime(t, server)
			busy := runPairs(t, both, *guessTime)
			used = cpuTime(t, server) - used
			made := end()
			after := runPairs(t, both, *guessTime)
			eventually(t, "memory is given back", func() bool {
				now, err := server.RSS()
				must(t, err)
				t.Logf("memory %d MiB before, %d MiB after", before>>20, now>>20)
				return now < before+32<<20
			})
			t.Logf("%s: %s guesses with %.0f %% of a core; p99 latency before, during and after: %v %v %v; on the control server: %v %v %v",
				kind.Name, made, 100*used.Seconds()/guessTime.Seconds(), quiet[0], busy[0], after[0], quiet[1], busy[1], after[1])
		})
	}
}

// pair is a publisher that sends timestamps and a subscriber that measures their latency.
type pair struct {
	publisher net.Conn
	received  chan time.Duration
}

func newPair(t *testing.T, addr string) *pair {
	const login = `CONNECT {"verbose":false,"user":"works","pass":"works"}` + "\r\n"
	p := &pair{received: make(chan time.Duration, 1<<16)}
	subscriber := rawConnect(t, addr, login+"SUB t 1\r\nPING\r\n", "PONG\r\n")
	p.publisher = rawConnect(t, addr, login+"PING\r\n", "PONG\r\n")
	var wg sync.WaitGroup
	wg.Go(func() { // ends with the connection
		lines := bufio.NewReader(subscriber)
		for {
			line, err := lines.ReadString('\n')
			if err != nil {
				return
			}
			if line == "PING\r\n" {
				_, _ = subscriber.Write([]byte("PONG\r\n"))
			}
			if !strings.HasPrefix(line, "MSG ") {
				continue
			}
			var sent [guessPayload + 2]byte
			for i := range sent {
				if sent[i], err = lines.ReadByte(); err != nil {
					return
				}
			}
			p.received <- time.Since(time.Unix(0, int64(binary.BigEndian.Uint64(sent[:]))))
		}
	})
	t.Cleanup(func() {
		_ = subscriber.Close()
		wg.Wait()
	})
	return p
}

// runPairs runs the pairs concurrently and returns the result of each.
func runPairs(t *testing.T, pairs []*pair, d time.Duration) []time.Duration {
	t.Helper()
	took := make([]time.Duration, len(pairs))
	errs := make([]error, len(pairs))
	var wg sync.WaitGroup
	for i, p := range pairs {
		wg.Go(func() { took[i], errs[i] = p.run(d) })
	}
	wg.Wait()
	must(t, errors.Join(errs...))
	return took
}

// cpuTime returns the CPU time that the server has used.
func cpuTime(t *testing.T, server *broker.Server) time.Duration {
	t.Helper()
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", server.PID()))
	must(t, err)
	fields := strings.Fields(string(stat[bytes.LastIndexByte(stat, ')')+1:]))
	var ticks time.Duration
	for _, field := range fields[11:13] { // user and system time
		n, err := strconv.Atoi(field)
		must(t, err)
		ticks += time.Duration(n)
	}
	return ticks * time.Second / 100
}

// run publishes for d and returns the 99th percentile of the latency.
func (p *pair) run(d time.Duration) (time.Duration, error) {
	message := []byte("PUB t 8\r\n12345678\r\n")
	const at = len("PUB t 8\r\n")
	sent := 0
	for start := time.Now(); time.Since(start) < d; {
		due := start.Add(time.Duration(sent) * time.Second / pairRate)
		time.Sleep(time.Until(due))
		binary.BigEndian.PutUint64(message[at:], uint64(time.Now().UnixNano()))
		if _, err := p.publisher.Write(message); err != nil {
			return 0, err
		}
		sent++
	}
	took := make([]time.Duration, sent)
	for i := range took {
		select {
		case took[i] = <-p.received:
		case <-time.After(testTimeout):
			return 0, fmt.Errorf("only %d of %d messages have arrived", i, sent)
		}
	}
	slices.Sort(took)
	return took[sent*99/100].Round(10 * time.Microsecond), nil
}

// startGuessers starts a child process that guesses passwords. The returned function stops it and returns the
// guesses per second.
func startGuessers(t *testing.T, addr string, wait bool) (end func() string) {
	self, err := os.Executable()
	must(t, err)
	command := exec.Command(self)
	command.Env = append(os.Environ(), fmt.Sprintf("%s=%s %t", guesserEnv, addr, wait))
	command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	command.Stderr = os.Stderr
	output, err := command.StdoutPipe()
	must(t, err)
	input, err := command.StdinPipe()
	must(t, err)
	must(t, command.Start())
	start := time.Now()
	return func() string {
		must(t, input.Close())
		var made int
		_, err := fmt.Fscan(output, &made)
		must(t, err)
		must(t, command.Wait())
		return fmt.Sprintf("%.0f/s", float64(made)/time.Since(start).Seconds())
	}
}

// guess is the main function of the child process. It guesses until its standard input closes, then prints
// the number of guesses.
func guess(what string) int {
	// Lower the priority, because a real attacker does not share the server's CPU.
	if inverse, err := syscall.Getpriority(syscall.PRIO_PROCESS, 0); err == nil {
		_ = syscall.Setpriority(syscall.PRIO_PROCESS, 0, 20-inverse+10)
	}
	addr, text, _ := strings.Cut(what, " ")
	wait, err := strconv.ParseBool(text)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	var made, slot atomic.Int64
	var stopped atomic.Bool
	var wg sync.WaitGroup
	start := time.Now()
	for range guessers {
		wg.Go(func() {
			for !stopped.Load() {
				n := slot.Add(1)
				time.Sleep(time.Until(start.Add(time.Duration(n) * time.Second / guessRate)))
				if guessOnce(addr, n, wait) {
					made.Add(1)
				}
			}
		})
	}
	_, _ = bufio.NewReader(os.Stdin).ReadByte()
	stopped.Store(true)
	wg.Wait()
	fmt.Println(made.Load())
	return 0
}

// guessOnce connects and sends a wrong password. It reports whether the password was sent.
func guessOnce(addr string, n int64, wait bool) bool {
	socket, err := net.Dial("tcp", addr)
	if err != nil {
		return false
	}
	defer socket.Close()
	_ = socket.SetDeadline(time.Now().Add(10 * time.Second))
	lines := bufio.NewReader(socket)
	if _, err := lines.ReadString('\n'); err != nil {
		return false
	}
	if _, err := fmt.Fprintf(socket, `CONNECT {"user":"u","pass":"wrong %d"}`+"\r\n", n); err != nil {
		return false
	}
	if wait {
		_, _ = lines.ReadString('\n')
	}
	return true
}
