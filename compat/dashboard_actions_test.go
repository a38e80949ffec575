package compat

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"shoal/compat/internal/mesh"
)

// click waits for the visible link or button with that text, and clicks it.
func (s *dashboardPage) click(text string) {
	s.t.Helper()
	s.await(fmt.Sprintf(`[...(document.querySelector("dialog[open]") ?? document).querySelectorAll("a, button")]
		.some(e => e.textContent === %q && e.checkVisibility() && !e.click())`, text))
}

// awaitPanel waits for a text in the panel.
func (s *dashboardPage) awaitPanel(text string) {
	s.t.Helper()
	var shown string
	defer func() {
		if !strings.Contains(shown, text) {
			s.t.Logf("the panel shows:\n%s", shown)
		}
	}()
	awaitTrue(s.t, text, func() bool {
		must(s.t, s.page.Evaluate(stepContext(s.t), `document.querySelector("dialog[open]")?.innerText ?? ""`, &shown))
		return strings.Contains(shown, text)
	})
}

// act confirms an action and waits for its result.
func (s *dashboardPage) act(label, result string) {
	s.t.Helper()
	s.click(label)
	s.await(`document.activeElement.textContent === "Cancel"`)
	s.click("Yes, " + strings.ToLower(label))
	s.awaitPanel(result)
}

func (s *dashboardPage) closePanel() {
	s.t.Helper()
	s.press("Escape")
	s.await(`location.hash === ""`)
}

// TestDashboardActions logs in on one server, and works with the clients and streams of another.
func TestDashboardActions(t *testing.T) {
	t.Parallel()
	b, dir := newBrowser(t), t.TempDir()
	must(t, os.WriteFile(dir+"/password", []byte("secret"), 0o600))
	m := newMesh(t, mesh.Options{Kinds: "ss", ShoalFlags: []string{"--sys_user", "ops", "--sys_pass_file", dir + "/password", "--http_api"}})
	m.Nodes[1].Flags = append(m.Nodes[1].Flags, "-sd", dir+"/store")
	must(t, m.Start())
	awaitMesh(t, m)
	home := m.Nodes[0].MonitorURL()
	nc := connectNode(t, m.Nodes[1], nats.Name("billing"))
	orders, err := nc.SubscribeSync("orders.*")
	must(t, err)
	js, err := nc.JetStream()
	must(t, err)
	awaitTrue(t, "there is a stream with a consumer", func() bool {
		if _, err = js.AddStream(&nats.StreamConfig{Name: "ORDERS", Subjects: []string{"orders.*"}}); err == nil {
			_, err = js.AddConsumer("ORDERS", &nats.ConsumerConfig{Durable: "shipping", AckPolicy: nats.AckExplicitPolicy})
		}
		return err == nil
	})

	// A page of another origin tries the HTTP API. Its image would load for ever if it became a subscription.
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `<html><meta name=referrer content=no-referrer><img src="%s/sub/orders.*">
			<iframe name=f></iframe><form target=f method=post action="%[1]s/pub/orders.form"></form>`, home)
	}))
	defer site.Close()
	s := openDashboard(t, b, site.URL)
	must(t, s.page.Evaluate(stepContext(t), `fetch("`+home+`/pub/orders.fetch", {method: "POST", mode: "no-cors"}).catch(() => 0).then(() =>
		new Promise(done => { document.querySelector("iframe").onload = () => done(); document.forms[0].submit() }))`, nil))

	must(t, s.page.Navigate(stepContext(t), home))
	s.await(`/\d %.*MiB/.test(document.querySelector("#servers tbody tr:nth-child(2)")?.textContent)`)
	s.await(`!document.querySelector("#connections a")?.focus() && document.activeElement.textContent === "billing"`)
	s.press("Enter")
	s.await(`document.activeElement.name === "user"`)
	for _, try := range [][2]string{{"wrong", "The password is wrong"}, {"secret", "Connection billing"}} {
		s.eval(fmt.Sprintf(`(f => { f.user.value = "ops"; f.password.value = %q })(document.forms["login-form"])`, try[0]))
		s.click("Log in")
		s.awaitPanel(try[1])
	}
	s.closePanel()
	s.await(`document.activeElement.textContent === "billing"`)

	s.click("billing")
	s.click("orders.*")
	s.awaitPanel("Waiting for messages")
	r, err := http.Post(home+"/pub/orders.new", "", strings.NewReader(markup))
	must(t, err)
	r.Body.Close()
	s.awaitPanel(markup)
	if first, err := orders.NextMsg(pageTimeout); err != nil || first.Subject != "orders.new" {
		t.Errorf("the first message is %+v, %v", first, err)
	}
	s.eval(`history.back()`)
	s.act("Close connection", "Kicked")
	s.closePanel()

	s.click("node1")
	s.act("Drain", "draining")
	s.act("Take back", "accepts clients again")
	s.act("Upgrade", "Upgraded node1")
	s.closePanel()
	s.click("node0") // the steps below need the login and the page to survive this
	s.act("Upgrade", "Upgraded node0")
	s.closePanel()
	s.click("Balance clients")
	s.act("Balance", "Nothing to move")
	s.closePanel()
	s.await(`document.body.className === "live" && document.querySelectorAll("#clients polyline").length === 2`)

	must(t, s.page.Navigate(stepContext(t), home+"/streams"))
	s.click("ORDERS")
	s.awaitPanel(markup)
	s.awaitPanel("shipping")
	s.closePanel()
	s.click("Log out ops")
	s.await(`document.getElementById("user").textContent === "Log in"`)
	s.click("ORDERS")
	s.awaitPanel("Password")
	for _, problem := range s.page.Problems() {
		if !strings.HasPrefix(problem, "Failed to load resource") { // the refusals above
			t.Errorf("browser error: %s", problem)
		}
	}
}
