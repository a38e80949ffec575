package compat

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"shoal/compat/internal/broker"
)

// TestExamplePage opens examples/websocket as a local file and chats with a TCP client.
func TestExamplePage(t *testing.T) {
	b := newBrowser(t)
	server, err := broker.Start(broker.Shoal, webSocket(""))
	must(t, err)
	defer server.Kill()
	nc, err := nats.Connect(server.URL(), nats.Timeout(pageTimeout))
	must(t, err)
	defer nc.Close()
	sub := subscribe(t, nc, "chat")
	must(t, nc.Flush())

	file, err := filepath.Abs("../examples/websocket/index.html")
	must(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), pageTimeout)
	defer cancel()
	page, err := b.Open(ctx, "file://"+file+"?server="+server.WebSocket)
	must(t, err)
	await := func(expression string) {
		t.Helper()
		awaitTrue(t, expression, func() (ok bool) {
			must(t, page.Evaluate(ctx, expression, &ok))
			return ok
		})
	}

	await(`!document.querySelector("button").disabled`)
	must(t, page.Evaluate(ctx, `document.querySelector("input").value = "Grüße"; document.querySelector("button").click()`, nil))
	if got := string(next(t, sub).Data); got != "Grüße" {
		t.Errorf("the page published %q", got)
	}
	// The page must show markup and protocol lines in a payload as text.
	payloads := []string{"<b>hello</b>", "", "MSG chat 1 2\r\nno"}
	for _, payload := range payloads {
		must(t, nc.PublishRequest("chat", "reply", []byte(payload)))
	}
	await(fmt.Sprintf(`[...document.querySelectorAll("li")].map(li => li.textContent).join("|") === %q`,
		"Grüße|"+strings.Join(payloads, "|")))
	await(`performance.getEntriesByType("resource").length === 0`)
	if problems := page.Problems(); len(problems) > 0 {
		t.Errorf("the browser reports %q", problems)
	}

	must(t, server.Stop())
	await(`document.querySelector("button").disabled && document.body.innerText.includes("No connection")`)
}
