package main

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"shoal/compat/internal/broker"
)

func TestMain(m *testing.M) {
	actAsStandIn()
	m.Run()
}

func TestUpgrades(t *testing.T) {
	c := &checker{dir: t.TempDir(), upgrades: 2, rate: 30, short: true, logf: t.Logf}
	c.programs[1] = os.Getenv("SHOAL_BIN")
	broker.UseBuildDir(c.dir)
	if err := c.build("../.."); err != nil {
		t.Fatal(err)
	}
	t.Run("all servers", func(t *testing.T) { testAll(t, c) })
	for name, measure := range map[string]measurement{
		"pools of routes":            c.turns(routes{pool: true}),
		"compressed routes with TLS": c.turns(routes{tls: true, compressed: true}),
		"the new program fails":      c.failures,
	} {
		t.Run(name, func(t *testing.T) {
			if _, _, err := measure(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestTally(t *testing.T) {
	for want, numbers := range map[string][]int{
		"<nil>":       {0, 1, 2},
		"1 are lost":  {0, 2},
		"1 doubled":   {0, 1, 1, 2},
		"1 reordered": {0, 2, 1},
		"1 damaged":   {0, 1, 2, -1},
	} {
		var got tally
		for _, n := range numbers {
			got.add(&nats.Msg{Data: payload(0, n, 10)})
		}
		if err := got.check(3); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%v: got %v, want %q", numbers, err, want)
		}
	}
}
