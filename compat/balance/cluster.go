package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"syscall"
	"time"

	"shoal/compat/internal/broker"
)

const size = 3

// cluster is three servers that keep their ports when they restart.
type cluster struct {
	servers [size]*broker.Server
	ports   [size]struct{ client, route, web string }
}

// withCluster calls f with a running cluster.
func (t *trial) withCluster(ctx context.Context, f func(context.Context, *cluster) error) (err error) {
	var c cluster
	for i := range size {
		for _, port := range []*string{&c.ports[i].client, &c.ports[i].route, &c.ports[i].web} {
			if *port, err = broker.FreePort(); err != nil {
				return err
			}
		}
	}
	defer c.stop(t.logs)
	for i := range size {
		if err := c.start(i); err != nil {
			return err
		}
	}
	return f(ctx, &c)
}

func (c *cluster) start(i int) (err error) {
	p := c.ports[i]
	c.servers[i], err = broker.Launch(broker.Shoal, "", "--name", string(rune('a'+i)), "--addr", "127.0.0.1", "--port", p.client,
		"--http_port", "-1", "--ws_port", p.web, "--ws_no_tls", "--cluster", "nats://route:secret@127.0.0.1:"+p.route,
		"--join", "127.0.0.1:"+c.ports[0].route+",127.0.0.1:"+c.ports[1].route,
		"--lame_duck_duration", "10s", "--lame_duck_grace_period", "2s")
	if err != nil {
		return err
	}
	return c.servers[i].WaitReady()
}

// restart stops a server in lame duck mode and starts it again.
func (c *cluster) restart(i int) error {
	if err := c.servers[i].Signal(syscall.SIGUSR2); err != nil {
		return err
	}
	if err := c.servers[i].WaitStopped(time.Minute); err != nil {
		return err
	}
	return c.start(i)
}

func (c *cluster) stop(printLogs bool) {
	for _, s := range c.servers {
		if s == nil {
			continue
		}
		for line := range strings.Lines(s.Log()) {
			if printLogs && strings.Contains(line, "alanc") {
				fmt.Print(line)
			}
		}
		_ = s.Stop() // the measurement is over
	}
}

// counts returns the number of clients of each server, or 0 if it does not respond.
func (c *cluster) counts() []int {
	client := http.Client{Timeout: 5 * time.Second}
	counts := make([]int, size)
	for i, s := range c.servers {
		if response, err := client.Get(s.Monitor + "/varz"); err == nil {
			_ = json.NewDecoder(response.Body).Decode(&struct{ Connections *int }{&counts[i]})
			response.Body.Close()
		}
	}
	return counts
}
