package compat

import (
	"testing"

	"github.com/nats-io/nats.go"

	"shoal/compat/internal/broker"
	"shoal/compat/internal/mesh"
)

// TestDashboardWithoutNames checks the dashboard of a cluster without cluster, server or client names. It
// then stops all servers but one, which must report its unreachable routes and seeds.
func TestDashboardWithoutNames(t *testing.T) {
	t.Parallel()
	b := newBrowser(t)
	m := newMesh(t, mesh.Options{Kinds: "ssn", Unnamed: true, ShoalFlags: []string{"--join", "127.0.0.1:1"}})
	for _, n := range m.Nodes {
		n.Name = ""
	}
	must(t, m.Start())
	nc := connectNode(t, m.Nodes[1], nats.Name(""))
	flushAll(t, nc)

	s := openDashboard(t, b, m.Nodes[0].MonitorURL())
	s.await(`document.querySelectorAll(".link").length === 3`)
	s.await(`document.getElementById("cluster").textContent === "shoal"`)
	const rows = `document.getElementById("connections").tBodies[0].rows`
	s.await(rows + `.length === 1 && /^127\.0\.0\.1:\d+$/.test(` + rows + `[0].cells[0].textContent)`)
	for _, width := range []int{1280, 390} {
		s.call("Emulation.setDeviceMetricsOverride", map[string]any{"width": width, "height": 900, "deviceScaleFactor": 1, "mobile": width < 500})
		s.await(`document.documentElement.scrollWidth <= innerWidth && !/[A-Z0-9]{20}/.test(document.body.innerText)`)
		if width == 1280 {
			s.await(`[...document.querySelectorAll(".scroll")].every(e => e.scrollWidth <= e.clientWidth)`)
		}
	}

	// Fake the response, because no local client has such a long round-trip time.
	s.eval(`window.fetch = async () => new Response(JSON.stringify({total: 1, silent: [], connections: [
		{cid: 7, ip: "fd00::7", port: 4000, account: "$G", server: "a", rtt_ms: 2180}]}))`)
	s.await(rows + `[0].cells[0].textContent === "[fd00::7]:4000" && [...` + rows + `[0].cells].some(c => c.textContent === "2.2 s")`)

	must(t, m.Nodes[1].Term())
	must(t, m.Nodes[2].Term())
	s.await(`document.getElementById("alert-list").innerText.includes("There is no route to ` + m.Nodes[2].Addr() + ` (` + m.Nodes[2].ClusterAddr() + `), which is a configured route of ")`)
	s.await(`/ is alone, its clients cannot reach clients of other servers: .*127\.0\.0\.1:1/.test(document.getElementById("alert-list").innerText)`)
}

// TestDashboardOfEqualNames runs two unnamed servers with the same host name and port, as happens in
// containers. The dashboard must add their addresses to the names.
func TestDashboardOfEqualNames(t *testing.T) {
	b := newBrowser(t)
	port, err := broker.FreePort()
	must(t, err)
	clusterPort, err := broker.FreePort()
	must(t, err)
	var servers []*broker.Server
	for _, host := range []string{"127.0.0.1", "127.0.0.2"} {
		s, err := broker.Launch(broker.Shoal, "", "-a", host, "-p", port, "-m", "-1",
			"--cluster", "nats://"+host+":"+clusterPort, "--cluster_name", "C", "--routes", "nats://127.0.0.1:"+clusterPort)
		must(t, err)
		t.Cleanup(func() { must(t, s.Stop()) })
		must(t, s.WaitReady())
		servers = append(servers, s)
	}
	s := openDashboard(t, b, servers[0].Monitor)
	for _, host := range []string{"127.0.0.1", "127.0.0.2"} {
		s.await(`document.getElementById("servers").textContent.includes(" (` + host + ":" + clusterPort + `)")`)
		s.await(`[...document.querySelectorAll("#mesh text")].some(e => e.textContent === "` + host + ":" + clusterPort + `")`)
	}
}
