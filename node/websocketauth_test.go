package node

import (
	"net/http"
	"testing"

	"github.com/coder/websocket"

	"shoal/node/auth"
	"shoal/wire/wiretest"
)

func TestWebSocketCookies(t *testing.T) {
	t.Parallel()
	users, err := auth.New(auth.Config{Users: []auth.User{
		{Name: "web", Password: "w", ConnectionTypes: []string{"WEBSOCKET"}},
		{Name: "tcp", Password: "t", ConnectionTypes: []string{"STANDARD"}},
	}})
	if err != nil {
		t.Fatal(err)
	}
	n := startWeb(t, Options{Authenticator: users}, func(o *WebSocketOptions) { o.UserCookie, o.PassCookie = "u", "p" })
	for _, test := range []struct {
		name, cookies, connect string
		ok                     bool
	}{
		{"cookies", "u=web; p=w", `{}`, true},
		{"in CONNECT", "", `{"user":"web","pass":"w"}`, true},
		{"CONNECT takes precedence", "u=web; p=x", `{"user":"web","pass":"w"}`, true},
		{"both together", "p=w", `{"user":"web"}`, true},
		{"wrong cookie", "u=web; p=x", `{}`, false},
		{"others", "user=web; pass=w", `{}`, false},
		{"not over WebSocket", "u=tcp; p=t", `{}`, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			p := webClient(t, n, &websocket.DialOptions{HTTPHeader: http.Header{"Cookie": {test.cookies}}}, "")
			p.Send("CONNECT " + test.connect + "\r\nPING\r\n")
			if want := map[bool]string{true: "+OK", false: "-ERR 'Authorization Violation'"}[test.ok]; p.Line() != want {
				t.Errorf("want %s", want)
			}
		})
	}
}

// TestWebSocketAuthenticator gives WebSocket clients a separate authenticator.
func TestWebSocketAuthenticator(t *testing.T) {
	t.Parallel()
	users := auth.Config{Users: []auth.User{{Name: "guest", Password: "g"}, {Name: "u", Password: "p"}}}
	all, err := auth.New(users)
	if err != nil {
		t.Fatal(err)
	}
	users.NoAuthUser = "guest"
	guests, err := auth.New(users)
	if err != nil {
		t.Fatal(err)
	}
	opts := Options{Authenticator: all}
	n := startWeb(t, opts, func(o *WebSocketOptions) { o.Authenticator = guests })
	web := webClient(t, n, nil, wiretest.ConnectQuiet)
	web.Sync()
	dial(t, n, "PING\r\n").WantEnd("-ERR 'Authorization Violation'\r\n")

	opts = *n.options()
	without := *opts.WebSocket
	without.Authenticator = nil
	opts.WebSocket = &without
	if err := n.Reload(t.Context(), opts); err != nil {
		t.Fatal(err)
	}
	wiretest.Eventually(t, "the guest is disconnected", func() bool { return n.clients.Stats().Connections == 0 })
}
