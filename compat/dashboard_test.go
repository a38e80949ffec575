package compat

import (
	"context"
	"crypto/x509"
	"fmt"
	"os"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"shoal/compat/internal/broker"
	"shoal/compat/internal/browser"
	"shoal/compat/internal/mesh"
	"shoal/node/certs/certtest"
)

// markup is a client name that attempts HTML injection.
const markup = `<img src=x onerror="document.title='broken in'">`

// legible is an expression that is true if no label in the charts is clipped or overlaps another.
const legible = `["mesh", "rates"].every(id => {
	const all = document.getElementById(id).getBoundingClientRect();
	const texts = [...document.querySelectorAll("#" + id + " text")].map(e => e.getBoundingClientRect());
	return texts.length > 3 && texts.every((a, i) =>
		a.left >= all.left - 1 && a.right <= all.right + 1 && a.top >= all.top - 1 && a.bottom <= all.bottom + 1 &&
		texts.every((b, j) => i === j || a.right <= b.left + 1 || b.right <= a.left + 1 || a.bottom <= b.top + 4 || b.bottom <= a.top + 4));
})`

// dashboardPage is a browser tab that shows the dashboard.
type dashboardPage struct {
	t    *testing.T
	page *browser.Page
}

// stepContext limits one call to the browser. A whole test may take much longer on a busy machine.
func stepContext(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), pageTimeout)
	t.Cleanup(cancel)
	return ctx
}

// openDashboard opens the dashboard at a server's monitoring URL.
func openDashboard(t *testing.T, b *browser.Browser, url string) *dashboardPage {
	t.Helper()
	page, err := b.Open(stepContext(t), url+"/")
	must(t, err)
	return &dashboardPage{t, page}
}

// in returns the same page for a subtest.
func (s *dashboardPage) in(t *testing.T) *dashboardPage { return &dashboardPage{t, s.page} }

// eval evaluates an expression on the page and reports whether it is true.
func (s *dashboardPage) eval(expression string) bool {
	s.t.Helper()
	var yes bool
	must(s.t, s.page.Evaluate(stepContext(s.t), "Boolean("+expression+")", &yes))
	return yes
}

// await waits until an expression is true.
func (s *dashboardPage) await(expression string) {
	s.t.Helper()
	awaitTrue(s.t, expression, func() bool { return s.eval(expression) })
}

func (s *dashboardPage) call(method string, params map[string]any) {
	s.t.Helper()
	must(s.t, s.page.Call(stepContext(s.t), method, params, nil))
}

// press presses and releases a key.
func (s *dashboardPage) press(key string) {
	s.t.Helper()
	for _, kind := range []string{"keyDown", "keyUp"} {
		s.call("Input.dispatchKeyEvent", map[string]any{"type": kind, "key": key, "code": key,
			"windowsVirtualKeyCode": map[string]int{"Enter": 13, "Escape": 27}[key]})
	}
}

// TestDashboard watches one node's dashboard while the cluster changes. One member is a nats-server.
func TestDashboard(t *testing.T) {
	t.Parallel()
	b := newBrowser(t)
	m := newMesh(t, mesh.Options{Kinds: "sssn"})
	for _, n := range m.Nodes {
		n.Name += ".broker.example.com" // the dashboard omits a common suffix
	}
	must(t, m.Start())
	awaitMesh(t, m)
	nc := connectNode(t, m.Nodes[1], nats.Name(markup))
	_, err := nc.SubscribeSync("orders.>")
	must(t, err)
	flushAll(t, nc)

	s := openDashboard(t, b, m.Nodes[0].MonitorURL())
	s.await(`document.querySelectorAll(".server.ok").length === 3`)
	s.await(`document.querySelectorAll(".server.foreign").length === 1`)
	s.await(`document.querySelectorAll(".link").length === 6`)
	s.await(`document.getElementById("servers").tBodies[0].rows.length === 4`)
	s.await(`document.getElementById("alerts").hidden`)
	s.await(`[...document.querySelectorAll(".server text:not(.small)")].map(e => e.textContent).sort().join() === "node0,node1,node2,node3"`)
	// The first sample adds a second line to each label.
	s.await(`document.querySelectorAll(".server.ok text.small").length === 3`)
	s.await(legible)

	t.Run("connections", func(t *testing.T) {
		s := s.in(t)
		const rows = `document.getElementById("connections").tBodies[0].rows`
		s.await(fmt.Sprintf(`%s.length === 1 && %[1]s[0].cells[0].textContent === %q`, rows, markup))
		const search = `document.querySelector("#connections-form input")`
		s.eval(search + `.focus(), ` + search + `.value = "nobody", ` + search + `.dispatchEvent(new Event("input", {bubbles: true}))`)
		s.await(rows + `.length === 0`)
		s.eval(search + `.value = "ONERROR", ` + search + `.dispatchEvent(new Event("input", {bubbles: true}))`)
		s.await(rows + `.length === 1`)
	})
	t.Run("keyboard", func(t *testing.T) {
		s := s.in(t)
		s.eval(fmt.Sprintf(`document.querySelector('.server[data-id="%s"]').focus()`, m.Nodes[1].ID())) // it has the client, so the table stays
		s.press("Enter")
		s.await(fmt.Sprintf(`document.querySelector("#connections-form select").value === %q`, m.Nodes[1].ID()))
		s.eval(`document.querySelector("#connections th[aria-sort] button").focus()`)
		s.await(`document.activeElement.tagName === "BUTTON"`)
	})
	t.Run("phone, light and dark", func(t *testing.T) {
		s := s.in(t)
		s.call("Emulation.setDeviceMetricsOverride", map[string]any{"width": 390, "height": 844, "deviceScaleFactor": 2, "mobile": true})
		s.await(`document.documentElement.scrollWidth <= 390`)
		s.await(legible)
		const servers = `document.querySelector("#connections-form select")` // a server may be named after its machine
		s.await(`!` + servers + `.add(new Option("a.long.name.".repeat(9))) && document.documentElement.scrollWidth <= 390`)
		const ground = `getComputedStyle(document.body).backgroundColor`
		for scheme, want := range map[string]string{"light": "rgb(246, 248, 249)", "dark": "rgb(16, 23, 28)"} {
			s.call("Emulation.setEmulatedMedia", map[string]any{
				"features": []map[string]string{{"name": "prefers-color-scheme", "value": scheme}},
			})
			s.await(fmt.Sprintf("%s === %q", ground, want))
		}
		s.call("Emulation.clearDeviceMetricsOverride", map[string]any{})
	})

	must(t, m.Nodes[2].Kill())
	s.await(`document.querySelectorAll(".server.failed").length === 1`)
	s.await(`!document.getElementById("alerts").hidden`)
	s.await(`document.querySelectorAll(".link").length === 3`)

	if problems := s.page.Problems(); len(problems) > 0 {
		t.Errorf("browser errors: %q", problems)
	}
	t.Run("the dashboard's server hangs", func(t *testing.T) {
		s := s.in(t)
		s.await(`document.body.className === "live"`)
		must(t, m.Nodes[0].Signal(syscall.SIGSTOP))
		s.await(`document.body.className === "stale"`)
		must(t, m.Nodes[0].Signal(syscall.SIGCONT))
		s.await(`document.body.className === "live"`)
	})

	if !s.eval(`performance.getEntriesByType("resource").every(r => r.name.startsWith(location.origin))`) {
		t.Error("the page loaded a resource from another origin")
	}
	if s.eval(`document.title === "broken in"`) {
		t.Error("a client name was rendered as HTML")
	}
	if file := os.Getenv("COMPAT_SCREENSHOT"); file != "" {
		must(t, s.page.Screenshot(stepContext(t), file))
	}
}

// TestDashboardWarns checks the warning for a certificate that expires tomorrow.
func TestDashboardWarns(t *testing.T) {
	b := newBrowser(t)
	authority, err := certtest.New(t.TempDir())
	must(t, err)
	cert, err := authority.Issue("server", func(c *x509.Certificate) {
		c.NotBefore, c.NotAfter = time.Now().Add(-time.Hour), time.Now().Add(24*time.Hour)
	})
	must(t, err)
	server, err := broker.Launch(broker.Shoal, "", "-a", "127.0.0.1", "-p", "-1", "-m", "-1", "-n", "one",
		"--tlscert", cert.CertFile, "--tlskey", cert.KeyFile)
	must(t, err)
	t.Cleanup(func() { must(t, server.Stop()) })
	must(t, server.WaitReady())
	s := openDashboard(t, b, server.Monitor)
	s.await(`document.getElementById("alerts-title").textContent === "Problems"`)
	s.await(`document.getElementById("alert-list").textContent.startsWith("one: The certificate for clients (CN=server) expires on ")`)
}

// TestDashboardFirstFigures measures the time from a navigation until the page has its figures. A test in node/monitor
// checks the server's share of it on a busy machine too.
func TestDashboardFirstFigures(t *testing.T) {
	if os.Getenv("COMPAT_IDLE") == "" {
		t.Skip("it needs an idle machine: set COMPAT_IDLE=1")
	}
	m := newMesh(t, mesh.Options{Kinds: "sss"})
	must(t, m.Start())
	awaitMesh(t, m)
	s := openDashboard(t, newBrowser(t), m.Nodes[0].MonitorURL())
	s.call("Network.setCacheDisabled", map[string]any{"cacheDisabled": true})
	const mark = `performance.getEntriesByName("figures")[0]`
	times := make([]float64, 5)
	for i := range times {
		must(t, s.page.Navigate(stepContext(t), m.Nodes[0].MonitorURL()))
		s.await(mark)
		must(t, s.page.Evaluate(stepContext(t), mark+".startTime", &times[i]))
	}
	slices.Sort(times)
	if t.Logf("%.0f ms", times); times[len(times)/2] > 300 {
		t.Error("the median is over 300 ms")
	}
}
