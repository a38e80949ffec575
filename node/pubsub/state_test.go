package pubsub

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"shoal/node/auth"
	"shoal/node/transport/memnet"
	"shoal/wire/wiretest"
)

// sharing returns accounts of which B imports a stream and a service from A.
func sharing() Options {
	return Options{NoQueueWatch: true, Accounts: []AccountOptions{
		{Name: "A", Exports: []Export{{Subject: "out.>"}, {Subject: "ask", Service: true}}},
		{Name: "B", Imports: []Import{{Account: "A", Subject: "out.>", To: "in.>"}, {Account: "A", Subject: "ask", Service: true}}},
	}}
}

// login connects a client of an account, and waits until the broker has executed the given bytes.
func login(t testing.TB, b *Broker, account, send string) (*wiretest.Conn, *Client) {
	t.Helper()
	p, c := dial(t, b, `CONNECT {"verbose":false,"user":"`+account+"\"}\r\n"+send)
	p.Sync()
	return p, c
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantError(t testing.TB, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got error %v, want one with %q", err, text)
	}
}

func encode(t testing.TB, state any) []byte {
	t.Helper()
	data, err := json.Marshal(state)
	check(t, err)
	return data
}

func restoreClient(b *Broker, nc net.Conn, data []byte, rules *auth.Rules) (*Client, error) {
	var s ClientState
	if err := DecodeState(data, &s); err != nil {
		return nil, err
	}
	b.BlockReload()
	defer b.UnblockReload()
	c := new(Client)
	return c, c.Restore(b, nc, testHandler{&c.Session}, s, &auth.Identity{Account: s.Account, Rules: rules})
}

func restoreRoute(b *Broker, nc net.Conn, data []byte) (*Route, error) {
	var s RouteState
	if err := DecodeState(data, &s); err != nil {
		return nil, err
	}
	r := new(Route)
	return r, r.Restore(b, nc, testHandler{&r.Session}, s)
}

// moveClient takes a client through JSON to another broker.
func moveClient(t *testing.T, c *Client, to *Broker, rules *auth.Rules) *Client {
	t.Helper()
	nc, s, err := c.Detach(t.Context())
	check(t, err)
	c, err = restoreClient(to, nc, encode(t, s), rules)
	check(t, err)
	to.Engine.Goroutines.Go(func() { c.Serve(nil) })
	return c
}

func TestClientRoundTrip(t *testing.T) {
	old, b := newBroker(t, sharing()), newBroker(t, sharing())
	p, c := login(t, old, "B", "SUB a 1\r\nUNSUB 1 2\r\nSUB in.x q 2\r\nSUB \xff\"\\ 3\r\n")
	p.Send("PUB a 2\r\nhi\r\nPUB a 4\r\nha")
	p.Want(wiretest.Msg("a", "1", "hi"))
	before := c.Subscriptions()
	c = moveClient(t, c, b, nil)
	if after := c.Subscriptions(); !slices.Equal(before, after) {
		t.Errorf("subscriptions are %v, want %v", after, before)
	}
	if old.accounts.len() != 0 || len(old.sessions.allClients()) != 0 {
		t.Error("the old broker still has the client")
	}
	p.Send("lf\r\nPUB a 4\r\nover\r\n")
	p.Want(wiretest.Msg("a", "1", "half"))
	_, next := login(t, b, "A", "PUB out.x 2\r\nho\r\n")
	p.Want(wiretest.Msg("in.x", "2", "ho"))
	p.Sync()
	if s := c.State(); s.InMsgs != 3 || s.OutMsgs != 3 || next.ID <= s.ID {
		t.Errorf("the state is %+v, and the next ID %d", s, next.ID)
	}
}

func TestRouteRoundTrip(t *testing.T) {
	old, b := newBroker(t, sharing()), newBroker(t, sharing())
	c, _ := login(t, b, "A", "SUB same 1\r\nSUB new 2\r\nSUB w q 3\r\nSUB w q 4\r\n")
	login(t, old, "A", "SUB same 1\r\nSUB old 2\r\nSUB w q 3\r\n")
	p, r := dialRoute(t, old)
	wantLines := func(want ...string) {
		t.Helper()
		if got := slices.Sorted(slices.Values([]string{p.Line(), p.Line(), p.Line()})); !slices.Equal(got, want) {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
	wantLines("RS+ A old", "RS+ A same", "RS+ A w q 1")
	p.Send("RS+ A x q 5\r\nLS+ leaf Z y\r\nRS+ $G z\r\nPING\r\nRMSG A new 4\r\nha")
	p.Want("PONG\r\n")
	nc, s, err := r.Detach(t.Context())
	check(t, err)
	if v := s.Subscriptions; len(v) != 3 || v[0].Weight != 5 || !v[1].Leaf {
		t.Errorf("subscriptions are %+v", v)
	}
	r, err = restoreRoute(b, nc, encode(t, s))
	check(t, err)
	b.Engine.Goroutines.Go(func() { r.Serve(nil) })
	wantLines("RS+ A new", "RS+ A w q 2", "RS- A old")
	p.Send("lf\r\n")
	c.Want(wiretest.Msg("new", "2", "half"))
	c.Send("UNSUB 1\r\nPUB x 2\r\nhi\r\n")
	p.Want("RS- A same\r\nRMSG A x | q 2\r\nhi\r\n")
	p.Send("RS- A x q\r\nLS- leaf Z y\r\nRS- $G z\r\n")
	p.Sync()
	if left := r.Subscriptions(); len(left) > 0 {
		t.Errorf("the peer cannot withdraw %v", left)
	}
}

// TestAccountsRoundTrip moves everything to a new broker between a request and its response.
func TestAccountsRoundTrip(t *testing.T) {
	old, b := newBroker(t, sharing()), newBroker(t, sharing())
	service, s := login(t, old, "A", "SUB ask 1\r\n")
	requester, r := login(t, old, "B", "SUB r 1\r\nPUB ask r 2\r\nhi\r\n")
	reply := strings.Fields(service.Line())[3]
	data := encode(t, old.AccountStates())
	var states []AccountState
	check(t, json.Unmarshal(data, &states))
	wantError(t, old.RestoreAccounts(states), "ReplyPrefix")
	wantError(t, b.RestoreAccounts(append(states, states[0])), "accounts[4].Name")
	check(t, b.RestoreAccounts(states))
	wantError(t, b.RestoreAccounts(nil), "already restored")
	moveClient(t, s, b, nil)
	moveClient(t, r, b, nil)
	if got := encode(t, b.AccountStates()); !bytes.Equal(got, data) {
		t.Errorf("got  %s\nwant %s", got, data)
	}
	service.Send("PUB " + reply + " 2\r\nho\r\n")
	requester.Want(wiretest.Msg("r", "1", "ho"))
}

// TestDetachUnderLoad moves a client that keeps publishing to itself. No byte may be lost or repeated.
func TestDetachUnderLoad(t *testing.T) {
	b := newBroker(t, sharing())
	p, c := login(t, b, "A", "SUB a 1\r\n")
	const rounds, messages = 20, 50
	payload := func(i int) string { return fmt.Sprintf("%01000d", i) }
	for i := range rounds * messages {
		p.Send("PUB a 1000\r\n" + payload(i) + "\r\n")
		if i%messages == 0 {
			c = moveClient(t, c, b, nil)
		}
	}
	for i := range rounds * messages {
		p.Want(wiretest.Msg("a", "1", payload(i)))
	}
	p.Sync()
	if s := b.Stats(); s.InMsgs != rounds*messages || s.OutMsgs != s.InMsgs {
		t.Errorf("%d messages came in and %d went out", s.InMsgs, s.OutMsgs)
	}
}

func TestRestoreAppliesPermissions(t *testing.T) {
	b := newBroker(t, sharing())
	p, c := login(t, b, "A", "SUB a 1\r\nSUB secret 2\r\n")
	rules := auth.NewRules(&auth.Permissions{
		Publish:   auth.SubjectRules{Deny: []string{">"}},
		Subscribe: auth.SubjectRules{Deny: []string{"secret"}},
		Responses: &auth.ResponseRule{},
	})
	c = moveClient(t, c, b, rules)
	p.Want(`-ERR 'Permissions Violation for Subscription to "secret" (sid "2")'` + "\r\n")
	requester, _ := login(t, b, "A", "SUB r 1\r\nPUB secret 0\r\n\r\nPUB a r 0\r\n\r\n")
	p.Want("MSG a 1 r 0\r\n\r\n")
	moveClient(t, c, b, rules)
	p.Send("PUB r 1\r\n1\r\nPUB r 1\r\n2\r\n")
	p.Want(`-ERR 'Permissions Violation for Publish to "r"'` + "\r\n")
	requester.Want(wiretest.Msg("r", "1", "1"))
}

func TestDetachErrors(t *testing.T) {
	b := newBroker(t, sharing())
	p, c := login(t, b, "A", "")
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, _, err := c.Detach(ctx)
	wantError(t, err, "canceled")
	p.Sync()

	moveClient(t, c, b, nil)
	_, _, err = c.Detach(t.Context())
	wantError(t, err, "closed")
	p.Sync()

	_, _, err = new(Route).Detach(t.Context())
	wantError(t, err, "not joined")

	// The reader starts only after the caller has given up.
	ours, theirs := memnet.Pipe()
	late := newClient(b, ours)
	ctx, cancel = context.WithCancel(t.Context())
	errs := make(chan error, 1)
	go func() {
		_, _, err := late.Detach(ctx)
		errs <- err
	}()
	wiretest.Eventually(t, "the request is made", func() bool { return late.Ending() != nil })
	cancel()
	wantError(t, <-errs, "canceled")
	late.Serve(nil)
	if _, err := theirs.Read(make([]byte, 1)); err == nil || len(b.sessions.allClients()) != 1 {
		t.Errorf("the connection is not closed: %v", err)
	}
}

func TestStatesArePlainData(t *testing.T) {
	var walk func(path string, typ reflect.Type)
	walk = func(path string, typ reflect.Type) {
		switch kind := typ.Kind(); {
		case typ == reflect.TypeFor[time.Time](), kind == reflect.String, kind >= reflect.Bool && kind <= reflect.Uint64:
		case kind == reflect.Slice, path == "AccountState.AccountInfo.Options" && kind == reflect.Pointer: // Validate requires nil
			walk(path, typ.Elem())
		case kind == reflect.Struct:
			for f := range typ.Fields() {
				if !f.IsExported() {
					t.Errorf("%s.%s is not exported", path, f.Name)
				}
				walk(path+"."+f.Name, f.Type)
			}
		default:
			t.Errorf("%s is a %v", path, kind)
		}
	}
	for _, state := range []any{ClientState{}, RouteState{}, AccountState{}} {
		walk(reflect.TypeOf(state).Name(), reflect.TypeOf(state))
	}
}
