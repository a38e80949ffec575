package compat

import (
	"fmt"
	"os"
	"testing"

	"github.com/nats-io/nats.go"

	"shoal/compat/internal/mesh"
)

// TestDashboardStreams watches a replicated stream while its servers fail.
func TestDashboardStreams(t *testing.T) {
	t.Parallel()
	b, dir := newBrowser(t), t.TempDir()
	m := newMesh(t, mesh.Options{Kinds: "sss"})
	for _, n := range m.Nodes {
		n.Flags = append(n.Flags, "-sd", dir+"/"+n.Name)
	}
	must(t, m.Start())
	awaitMesh(t, m)
	js, err := connectNode(t, m.Nodes[0]).JetStream()
	must(t, err)
	awaitTrue(t, "there is a stream with a message and a consumer", func() bool {
		if _, err = js.AddStream(&nats.StreamConfig{Name: "ORDERS", Replicas: 3}); err == nil {
			_, err = js.AddConsumer("ORDERS", &nats.ConsumerConfig{Durable: "<b&amp;", AckPolicy: nats.AckExplicitPolicy})
		}
		if err == nil {
			_, err = js.Publish("ORDERS", nil, nats.MsgId("1"))
		}
		return err == nil
	})

	s := openDashboard(t, b, m.Nodes[0].MonitorURL())
	must(t, s.page.Navigate(stepContext(t), m.Nodes[0].MonitorURL()+"/streams"))
	awaitColumn := func(table, title, want string) {
		t.Helper()
		s.await(fmt.Sprintf(`[...document.querySelectorAll("#%s tbody tr")].map(row => row.cells[
			[...document.querySelectorAll("#%[1]s th")].findIndex(th => th.textContent === %q)].textContent).sort().join() === %q`, table, title, want))
	}
	awaitColumn("nodes", "stores", "1,1,1")
	awaitColumn("nodes", "leads", "0,0,1")
	awaitColumn("nodes", "catalog", "leader,voter,voter")
	awaitColumn("streams", "replicas", "3")
	awaitColumn("consumers", "name", "<b&amp;")
	s.await(`[...document.querySelectorAll("#totals dd")].slice(0, 3).map(e => e.textContent).join() === "1,1,1"`)
	for _, search := range [][2]string{{"nothing", ""}, {"ord", "ORDERS"}} {
		s.eval(fmt.Sprintf(`document.forms.search.filter.value = %q, document.forms.search.dispatchEvent(new Event("input"))`, search[0]))
		awaitColumn("streams", "name", search[1])
	}

	must(t, m.Nodes[2].Kill())
	awaitColumn("nodes", "state", "offline,online,online")
	awaitColumn("streams", "replicas", "2 of 3, node2 offline")
	if file := os.Getenv("COMPAT_SCREENSHOT"); file != "" {
		s.call("Emulation.setDeviceMetricsOverride", map[string]any{"width": 1280, "height": 900, "deviceScaleFactor": 1, "mobile": false})
		must(t, s.page.Screenshot(stepContext(t), file))
	}
	must(t, m.Nodes[1].Kill())
	awaitColumn("streams", "replicas", "no leader")
	s.await(`document.getElementById("alerts").innerText.includes("take no messages: 1 of 1")`)

	s.call("Emulation.setDeviceMetricsOverride", map[string]any{"width": 390, "height": 844, "deviceScaleFactor": 2, "mobile": true})
	s.await(`document.documentElement.scrollWidth <= 390`)
	if problems := s.page.Problems(); len(problems) > 0 {
		t.Errorf("browser errors: %q", problems)
	}
}
