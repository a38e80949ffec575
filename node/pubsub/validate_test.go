package pubsub

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"shoal/node/auth"
	"shoal/node/transport/memnet"
	"shoal/wire/wiretest"
)

// Valid states for a broker with the accounts of sharing.
const (
	sessionJSON = `{"ID":7,"Start":"2020-01-01T00:00:00Z","RemoteAddr":"127.0.0.1:1","RTT":1,"Penalties":0,"NumSubscriptions":2,`
	clientJSON  = sessionJSON + `"Account":"B","Subscriptions":[
		{"Account":"B","Subject":"in.x","Queue":"q","SID":"1","Msgs":1,"Max":2},{"Account":"B","Subject":"a","SID":"2"}],
		"Responses":[{"Subject":"r","Left":1,"Expires":"2100-01-01T00:00:00Z"}]}`
	routeJSON = sessionJSON + `"Scope":{"Index":0,"Size":1},"Subscriptions":[
		{"Account":"$G","Subject":"a","SID":"a"},{"Account":"A","Subject":"b","Queue":"q","SID":"b q o A","Weight":3,"Leaf":true}],
		"Announced":[{"Account":"B","Subject":"c","Weight":1}]}`
	accountJSON = `{"Name":"A","ReplyPrefix":"_R_.x.","InMsgs":1,"Replies":[
		{"Subject":"_R_.x.y","Account":"B","To":"r","Threshold":1,"Expires":"2100-01-01T00:00:00Z"}]}`
)

// restoreAs restores data as the same kind of state as example. It serves a session until its input ends.
func restoreAs(example string, b *Broker, data []byte) error {
	ours, theirs := memnet.Pipe()
	theirs.Close()
	switch example {
	case clientJSON:
		c, err := restoreClient(b, ours, data, auth.NewRules(&auth.Permissions{Responses: &auth.ResponseRule{}}))
		if err == nil {
			c.Serve(nil)
		}
		return err
	case routeJSON:
		r, err := restoreRoute(b, ours, data)
		if err == nil {
			r.Serve(nil)
		}
		return err
	}
	var s AccountState
	if err := DecodeState(data, &s); err != nil {
		return err
	}
	return b.RestoreAccounts([]AccountState{s})
}

func TestInvalidStates(t *testing.T) {
	for _, tt := range []struct{ valid, old, new, want string }{
		{clientJSON, `"RTT"`, `"Color"`, `"Color"`},
		{clientJSON, `"RTT":1`, `"RTT":"x"`, "RTT"},
		{clientJSON, `"RTT":1`, `"RTT":-1`, "RTT"},
		{clientJSON, `"RTT":1`, `"PingsOut":-1`, "PingsOut"},
		{clientJSON, `"RTT":1`, `"AwaitsPong":true`, "LastPing"},
		{clientJSON, `"RTT":1`, `"Pending":1`, "Pending"},
		{clientJSON, `}]}`, `}]}{}`, "more data"},
		{clientJSON, `}]}`, ``, "EOF"},
		{clientJSON, `"ID":7,`, ``, "ID"},
		{clientJSON, `"ID":7`, `"ID":1`, "ID 1 is in use"},
		{clientJSON, `"ID":7`, `"ID":18446744073709551615`, "ID"},
		{clientJSON, `"Penalties":0`, `"Penalties":8`, "Penalties"},
		{clientJSON, `"Account":"B",`, ``, "Account"},
		{clientJSON, `"B"`, `"Z"`, `Account "Z"`},
		{clientJSON, `"B"`, `"A"`, `Account "A" is full`},
		{clientJSON, `"NumSubscriptions":2`, `"NumSubscriptions":3`, "NumSubscriptions"},
		{clientJSON, `in.x`, `in..x`, "Subscriptions[0].Subject"},
		{clientJSON, `"q"`, `"q r"`, "Subscriptions[0].Queue"},
		{clientJSON, `"SID":"2"`, `"SID":"1"`, "Subscriptions[1].SID"},
		{clientJSON, `"Max":2`, `"Max":1`, "Subscriptions[0].Max"},
		{clientJSON, `"r"`, `""`, "Responses[0].Subject"},
		{routeJSON, `"ID":7`, `"ID":1`, "ID 1 is in use"},
		{routeJSON, `"Size":1`, `"Size":-1`, "Scope.Size"},
		{routeJSON, `"Size":1`, `"Account":"A"`, "Subscriptions[0].Account"},
		{routeJSON, `"SID":"a"`, `"SID":"b"`, "Subscriptions[0].SID"},
		{routeJSON, `"Weight":3`, `"Weight":-3`, "Subscriptions[1].Weight"},
		{routeJSON, `"Weight":1`, `"Weight":0`, "Announced[0].Weight"},
		{accountJSON, `"A"`, `""`, "Name"},
		{accountJSON, `"_R_.x."`, `"_R_.*."`, "ReplyPrefix"},
		{accountJSON, `"InMsgs":1`, `"Options":{}`, "Options"},
		{accountJSON, `_R_.x.y`, `y`, "Replies[0].Subject"},
		{accountJSON, `"B"`, `"Z"`, `Account "Z"`},
		{accountJSON, `"Threshold":1,`, ``, "Replies[0].Threshold"},
	} {
		t.Run(tt.want, func(t *testing.T) {
			o := sharing()
			o.Accounts[0].Limits.MaxConnections = 1
			b := newBroker(t, o)
			login(t, b, "A", "")
			before := b.AccountStates()
			wantError(t, restoreAs(tt.valid, b, []byte(strings.Replace(tt.valid, tt.old, tt.new, 1))), tt.want)
			if after := b.AccountStates(); !reflect.DeepEqual(before, after) {
				t.Errorf("the accounts have changed to %+v", after)
			}
			check(t, restoreAs(tt.valid, b, []byte(tt.valid)))
		})
	}
}

// FuzzRestore checks that no state causes a panic or leaves anything behind.
func FuzzRestore(f *testing.F) {
	examples := []string{accountJSON, clientJSON, routeJSON}
	for _, s := range examples {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		b := newBroker(t, sharing())
		for _, example := range examples {
			_ = restoreAs(example, b, data) // most inputs are invalid
		}
		wiretest.Eventually(t, "nothing is left", func() bool {
			return len(b.sessions.allClients())+len(b.sessions.allRoutes()) == 0 && b.Stats().PendingBytes == 0 &&
				!slices.ContainsFunc(b.AccountStates(), func(a AccountState) bool { return a.Connections != 0 || a.Subscriptions != 0 })
		})
		if s := b.Stats(); s.PanickedClients+s.PanickedRoutes > 0 {
			t.Error("a reader has panicked")
		}
	})
}
