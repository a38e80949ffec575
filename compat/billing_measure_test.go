package compat

import (
	"flag"
	"math/rand/v2"
	"syscall"
	"testing"
	"time"
)

var measureBilling = flag.Int("billing", 0, "number of runs for the hang and upgrade measurements in docs/clients.md")

// TestBillingMeasured measures the programs of docs/clients.md: the outage when their server hangs, and the
// orders lost when it is replaced.
func TestBillingMeasured(t *testing.T) {
	if *measureBilling == 0 {
		return
	}
	for language, prepare := range billingPrograms {
		t.Run(language, func(t *testing.T) {
			t.Parallel()
			s := openShop(t, prepare(t))
			s.serveTax(t)
			for range *measureBilling {
				before := s.orders
				lost := s.upgrade(t)
				t.Logf("%s: %d of %d orders lost", language, lost, s.orders-before)
			}
			for range *measureBilling {
				t.Logf("%s: cut off for %v", language, s.hang(t).Round(100*time.Millisecond))
			}
		})
	}
}

// upgrade restarts two nodes while two programs run, and returns the number of orders without an invoice.
func (s *shop) upgrade(t *testing.T) (lost int) {
	t.Helper()
	first, second := s.startBilling(t), s.startBilling(t)
	s.awaitBilling(t, 2)
	time.Sleep(2 * time.Second) // some libraries wait this long after connecting before they reconnect
	before, invoices := s.orders, s.invoices.total.Load()
	for _, n := range s.mesh.Nodes[1:] {
		must(t, n.Signal(syscall.SIGUSR2))
		ended := make(chan error, 1)
		go func() { ended <- n.AwaitExit(testTimeout) }()
		s.orderUntil(t, ended)
		must(t, n.Start())
		awaitMesh(t, s.mesh)
	}
	s.order(t, 1000)
	sent := s.orders - before
	s.invoices.awaitCount(int(invoices) + sent)
	must(t, first.stop())
	must(t, second.stop())
	return sent - int(s.invoices.total.Load()-invoices)
}

// hang freezes the node of a program and returns how long no invoices arrive.
func (s *shop) hang(t *testing.T) time.Duration {
	t.Helper()
	program := s.startBilling(t)
	s.awaitBilling(t, 1)
	time.Sleep(rand.N(10 * time.Second)) // freeze at a random point in the ping interval
	node := s.mesh.Nodes[1]
	if ordersOn(t, node) == 0 {
		node = s.mesh.Nodes[2]
	}
	began := time.Now()
	must(t, node.Signal(syscall.SIGSTOP))
	t.Cleanup(func() { _ = node.Signal(syscall.SIGCONT) }) // a frozen process cannot handle SIGTERM
	time.Sleep(time.Second)                                // not all of its threads stop at once
	invoices := s.invoices.total.Load()
	for s.invoices.total.Load() == invoices && time.Since(began) < 10*time.Minute {
		s.order(t, 1)
		time.Sleep(10 * time.Millisecond)
	}
	cutOff := time.Since(began)
	must(t, program.stop())
	must(t, node.Signal(syscall.SIGCONT))
	awaitMesh(t, s.mesh)
	s.awaitBilling(t, 0) // wait until the node drops the old client
	return cutOff
}
