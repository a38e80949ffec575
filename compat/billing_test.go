package compat

import (
	"encoding/json"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"shoal/compat/internal/broker"
	"shoal/compat/internal/mesh"
)

// billingFiles maps each file shown in docs/clients.md to the language of its code block.
var billingFiles = map[string]string{
	"clients/users.conf":      "",
	"clients/billing/main.go": "go",
	"nodejs/billing.mjs":      "js",
	"clients/billing.py":      "python",
	"clients/Billing.java":    "java",
	"clients/billing.c":       "c",
	"clients/Billing.cs":      "csharp",
}

// billingPrograms lists the programs that the tests run. Each function builds one and returns its command
// line.
var billingPrograms = map[string]func(t *testing.T) []string{
	"Go": func(t *testing.T) []string {
		program := filepath.Join(t.TempDir(), "billing")
		runTool(t, "go", "build", "-o", program, "./clients/billing")
		return []string{program}
	},
	"JavaScript": func(t *testing.T) []string {
		installNodeLibraries(t)
		return []string{"node", "nodejs/billing.mjs"}
	},
	"C": func(t *testing.T) []string {
		if _, err := os.Stat("/usr/include/nats/nats.h"); err != nil {
			if os.Getenv("CI") == "true" {
				t.Fatalf("CI needs the client library for C: %v", err)
			}
			t.Skipf("the client library for C, libnats-dev, is not installed: %v", err)
		}
		program := filepath.Join(t.TempDir(), "billing")
		runTool(t, "gcc", "-Wall", "-Werror", "-o", program, "clients/billing.c", "-lnats")
		return []string{program}
	},
}

func runTool(t *testing.T, command ...string) {
	t.Helper()
	if output, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", strings.Join(command, " "), err, output)
	}
}

// TestClientsPage compares the programs that docs/clients.md shows with the files that are tested.
func TestClientsPage(t *testing.T) {
	page, err := os.ReadFile("../docs/clients.md")
	must(t, err)
	for file, language := range billingFiles {
		text, err := os.ReadFile(file)
		must(t, err)
		if !strings.Contains(string(page), "\n```"+language+"\n"+string(text)+"```\n") {
			t.Errorf("docs/clients.md does not show compat/%s as it is, marked as %q", file, language)
		}
	}
}

// TestBilling runs two instances of each program of docs/clients.md as a queue group, and stops one while
// orders arrive. Every order must get an invoice.
func TestBilling(t *testing.T) {
	t.Parallel()
	for language, prepare := range billingPrograms {
		t.Run(language, func(t *testing.T) {
			t.Parallel()
			s := openShop(t, prepare(t))
			first, second := s.startBilling(t), s.startBilling(t)
			awaitTrue(t, "a program reports that the tax request failed", func() bool { return strings.Contains(first.output(t), "tax: ") })
			s.serveTax(t)
			s.awaitBilling(t, 2)
			s.order(t, 5000)
			ended := make(chan error, 1)
			go func() { ended <- first.stop() }()
			s.orderUntil(t, ended)
			s.order(t, 1000)
			s.invoices.awaitCount(s.orders)
			must(t, second.stop())
			s.invoices.check(t, s.orders)
		})
	}
}

// TestBillingRefused changes the password while the programs run. They must exit, so that a supervisor can
// restart them with the new password.
func TestBillingRefused(t *testing.T) {
	t.Parallel()
	users, err := os.ReadFile("clients/users.conf")
	must(t, err)
	for language, prepare := range billingPrograms {
		t.Run(language, func(t *testing.T) {
			t.Parallel()
			command := prepare(t)
			server, err := broker.Launch(broker.Shoal, string(users), "-a", "127.0.0.1", "-p", "-1", "-m", "-1")
			must(t, err)
			t.Cleanup(func() { must(t, server.Kill()) })
			must(t, server.WaitReady())
			b := startProgram(t, command, server.URL())
			awaitTrue(t, "the program is connected", func() bool { return strings.Contains(strings.ToLower(b.output(t)), "no responders") })
			must(t, server.Reconfigure(strings.ReplaceAll(string(users), "s3cret", "changed")))
			if err := b.wait(); b.command.ProcessState.ExitCode() != 1 {
				t.Errorf("the program has ended with %v", err)
			}
		})
	}
}

// maxOrders limits the number of orders whose invoices a shop can count.
const maxOrders = 1_000_000

// shop sends orders from the first node of a cluster to programs that write invoices, on any node.
type shop struct {
	mesh     *mesh.Mesh
	client   *nats.Conn
	command  []string
	orders   int // number of orders sent
	invoices *tally
}

// openShop starts a cluster and a shop on it. The command is the program that writes invoices.
func openShop(t *testing.T, command []string) *shop {
	t.Helper()
	users, err := os.ReadFile("clients/users.conf")
	must(t, err)
	m := startMesh(t, mesh.Options{
		Kinds: "sss", SharedConfig: string(users) + "no_auth_user: shop\n",
		ShoalFlags: []string{"--lame_duck_duration", "2s", "--lame_duck_grace_period", "500ms"},
	})
	s := &shop{mesh: m, client: connectNode(t, m.Nodes[0]), command: command, invoices: newTally(maxOrders, "invoices")}
	_, err = s.client.Subscribe("invoices", func(m *nats.Msg) {
		if order, err := strconv.Atoi(strings.TrimSuffix(string(m.Data), " plus 19%")); err == nil {
			s.invoices.add(&nats.Msg{Data: number(order)})
		}
	})
	must(t, err)
	return s
}

// order publishes count orders.
func (s *shop) order(t *testing.T, count int) {
	t.Helper()
	for range count {
		must(t, s.client.Publish("orders", strconv.AppendInt(nil, int64(s.orders), 10)))
		s.orders++
	}
	must(t, s.client.FlushTimeout(testTimeout))
}

// orderUntil publishes orders until done delivers a result.
func (s *shop) orderUntil(t *testing.T, done <-chan error) {
	t.Helper()
	for s.orders < maxOrders/2 {
		select {
		case err := <-done:
			must(t, err)
			return
		case <-time.After(time.Millisecond):
			s.order(t, 10)
		}
	}
	t.Fatalf("still waiting after %d orders", s.orders)
}

// serveTax responds to the programs' requests for the tax rate.
func (s *shop) serveTax(t *testing.T) {
	t.Helper()
	_, err := s.client.Subscribe("tax", func(m *nats.Msg) { _ = m.Respond([]byte("19%")) })
	must(t, err)
}

// awaitBilling waits until the given number of programs subscribe to orders and all nodes know their
// interest.
func (s *shop) awaitBilling(t *testing.T, programs int) {
	t.Helper()
	awaitTrue(t, "the programs get orders", func() bool {
		total := 0
		for _, n := range s.mesh.Nodes {
			total += ordersOn(t, n)
		}
		return total == programs
	})
	settle(t, s.mesh, s.client)
}

// ordersOn counts a node's subscriptions to orders.
func ordersOn(t *testing.T, n *mesh.Node) int {
	t.Helper()
	response, err := http.Get(n.MonitorURL() + "/subsz?subs=1&test=orders")
	must(t, err)
	defer response.Body.Close()
	var subsz struct{ Total int }
	must(t, json.NewDecoder(response.Body).Decode(&subsz))
	return subsz.Total
}

// billing is a running billing program.
type billing struct {
	command *exec.Cmd
	log     string // path of its log file
}

// startBilling starts a program with the URLs of all nodes except the shop's node.
func (s *shop) startBilling(t *testing.T) *billing {
	t.Helper()
	return startProgram(t, s.command, s.mesh.Nodes[1].URL()+","+s.mesh.Nodes[2].URL())
}

// startProgram starts a program that writes invoices, with the addresses of its servers.
func startProgram(t *testing.T, command []string, urls string) *billing {
	t.Helper()
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	must(t, err)
	defer log.Close()
	b := &billing{command: exec.Command(command[0], command[1:]...), log: log.Name()}
	b.command.Env = append(os.Environ(), "NATS_PASSWORD=s3cret", "NATS_URL="+urls)
	b.command.Stderr = log
	b.command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	must(t, b.command.Start())
	t.Cleanup(func() {
		if b.command.ProcessState == nil { // Wait has not been called
			_ = b.command.Process.Kill()
			_ = b.command.Wait()
		}
		if t.Failed() {
			t.Logf("a program has printed\n%s", b.output(t))
		}
	})
	return b
}

func (b *billing) output(t *testing.T) string {
	t.Helper()
	text, err := os.ReadFile(b.log)
	must(t, err)
	return string(text)
}

// stop sends SIGTERM and waits for the program to exit.
func (b *billing) stop() error {
	if err := b.command.Process.Signal(syscall.SIGTERM); err != nil {
		return err
	}
	return b.wait()
}

// wait waits until the program has ended.
func (b *billing) wait() error {
	timer := time.AfterFunc(testTimeout, func() { _ = b.command.Process.Kill() })
	defer timer.Stop()
	return b.command.Wait()
}
