package config

import (
	"path/filepath"
	"strings"
	"testing"

	"shoal/node/config/errtext"
)

func TestErrors(t *testing.T) {
	tests := []struct{ text, want string }{
		{"max_paylod: 1", `1:1: unknown key "max_paylod", did you mean max_payload?`},
		{"\n  frobnicate: 1", `2:3: unknown key "frobnicate"`},
		{"server_tags: [a]\n] ws", "2:1: expected a key; look for a syntax error before this position"},
		{"port: 4222, w5cr37! x", "1:13: expected a key"},
		{"server_metadata { a: 1 }", "1:19: server_metadata.a: must be a quoted string, not a number"},
		{"server_metadata: a", "1:1: server_metadata: must be a block in braces, not a string"},
		{"cluster { permissions { import: [] } }", "1:25: cluster.permissions.import: is an empty list"},
		{"cluster { permissions { allow_responses: true } }", "1:11: cluster.permissions: allow_responses does not apply to routes"},
		{"cluster { permissions { imports: a } }", `1:25: unknown key "imports", did you mean import?`},
		{"remote_syslog: \"h:514\"", `1:1: remote_syslog: "h:514" is not the address of a syslog, write it like udp://127.0.0.1:514`},
		{"logfile_max_num: -1", "1:1: logfile_max_num: -1 is too small, use at least 0"},
		{"cluster { ping_max: 0 }", "1:11: cluster.ping_max: 0 is too small, use at least 1"},
		{"cluster { write_deadline: soon }", `1:11: cluster.write_deadline: "soon" is not a duration`},
		{"cluster { name: a }\nCluster { port: 6222 }", "2:1: Cluster: duplicates the block cluster in line 1, merge the two"},
		{"authorization { no_auth_user: a }", `1:17: unknown key "no_auth_user", it belongs at the top level`},
		{"tls { allow_non_tls: true }", `1:7: unknown key "allow_non_tls", it belongs at the top level`},
		{"join: a", `1:1: unknown key "join", it belongs in the block cluster`},
		{"PASS: s3cret\nauthorization { user: a, password: \"$PASS\" }", `1:1: unknown key "PASS", and nothing refers to it as $PASS without quotes`},
		{"cert_file: a", `1:1: unknown key "cert_file", it belongs in the block tls`},
		{"cluster { key_file: a }", `1:11: unknown key "key_file", it belongs in the block tls`},
		{"port: x", "1:1: port: must be a port, not a string"},
		{"port: 1.5", "1:1: port: must be a port, not a number with a fraction"},
		{"port: 70000", "1:1: port: 70000 is not a port, use 1 to 65535, or -1 for any free one"},
		{"listen: \"nats://u:s3cret@h:x\"", `1:1: listen: "nats://xxxxx@h:x" is not a host and a port, write it like 127.0.0.1:4222 or [::1]:4222`},
		{"listen: 1.2.3.4", `1:1: listen: "1.2.3.4" is not a host and a port, write it like 127.0.0.1:4222 or [::1]:4222`},
		{"max_payload: \"1MB\"", "1:1: max_payload: must be a whole number, which may have a unit as in 64MB, not a string"},
		{"max_payload: 0", "1:1: max_payload: 0 is too small, use at least 1"},
		{"max_payload: 9GB", "1:1: max_payload: 9663676416 is too large, use 2147483647 at most"},
		{"ping_interval: soon", `1:1: ping_interval: "soon" is not a duration, write it like 500ms, 10s or 2m`},
		{"ping_interval: \"0s\"", "1:1: ping_interval: 0s is too short, use more than 0s"},
		{"ping_interval: true", `1:1: ping_interval: must be a duration, as in "10s", not true or false`},
		{"debug: 1", "1:1: debug: must be true or false, not a number"},
		{"server_name: 1", "1:1: server_name: must be a quoted string, not a number"},
		{"server_name: \"a b\"", `1:1: server_name: "a b" contains whitespace`},
		{"log_format: xml", `1:1: log_format: "xml" is not a format, use text or json`},
		{"cluster: 1", "1:1: cluster: must be a block in braces, not a number"},
		{"cluster { nane: x }", `1:11: unknown key "nane", did you mean name?`},
		{"cluster { routes: [ \"http://u:s3cret@h:1\" ] }", `1:11: cluster.routes: "http://xxxxx@h:1": "http" is not a route scheme, write nats://`},
		{"cluster { join: [ \"a:0\" ] }", `1:11: cluster.join: "a:0": needs the port that the other server listens on, 1 to 65535`},
		{"cluster { gossip { profile: moon } }", `1:20: cluster.gossip.profile: "moon" is not a profile, use local, lan or wan`},
		{"cluster { authorization { password: x, password_file: y } }",
			"1:11: cluster.authorization: has both password and password_file, leave one of them out"},
		{"cluster { authorization { user: x } }", "1:11: cluster.authorization: needs both a user and a password, or neither"},
		{"authorization { password: s3cret }", "1:1: authorization: needs both a user and a password, or neither"},
		{"authorization { user: x, password: 53cr37 }", ""},
		{"authorization { user: x, password: 5373 }", "1:26: authorization.password: must be a quoted string, not a number"},
		{"authorization { user: x, password: \"$2a$11$s3cret\" }", "1:26: authorization.password: looks like a bcrypt hash but is damaged"},
		{"authorization { users: [] }", "1:17: authorization.users: is an empty list, leave it out to admit all clients"},
		{"authorization { users: [ {user: a, password: b}\n{user: a, password: c} ] }", `2:2: user "a" is defined twice, first at FILE:1:27`},
		{"authorization { users: [ {password: s3cret} ] }", "1:27: authorization.users: an entry has neither a user nor an nkey"},
		{"authorization { users: [ {user: u, password: p, permissions: { publish: [] }} ] }",
			`1:64: authorization.users.permissions.publish: is an empty list; leave it out to allow everything, or deny ">" to allow nothing`},
		{"authorization { users: [ {user: u, password: p, permissions: { publish: \"a..b\" }} ] }", `user "u": permissions: publish allow`},
		{"authorization { users: [ {user: u, password: p}], token: s3cret }", "a token and a list of users"},
		{"no_auth_user: x", `1:1: no_auth_user: "x" must be in the list of users, but no list is configured`},
		{"authorization { users: [ {user: u, password: p} ] }\nno_auth_user: x", `2:1: no_auth_user: there is no user "x"`},
		{"authorization { users: [ {user: alice, password: p} ] }\nno_auth_user: alic", `2:1: no_auth_user: there is no user "alic", did you mean alice?`},
		{"websocket { port: 1, no_auth_user: alic }\nauthorization { users: [ {user: alice, password: p} ] }", `there is no user "alic", did you mean alice?`},
		{"authorization { users: [ {user: u, password: ''} ] }", `1:27: user "u" has no password`},
		{"authorization { users: [ {user: u}, {user: guest} ] }\nno_auth_user: guest", `1:27: user "u" has no password`},
		{"accounts { A { users: [ {user: u, password: p} ] } }\nauthorization { user: a, password: s3cret }", "2:1: authorization: there is a single user and a list of users"},
		{"accounts { $G {} }", `1:12: accounts: "$G" is the global account`},
		{"accounts: [A, A]", `accounts: "A" is defined twice`},
		{"accounts { A { exports: [ { subject: x } ] } }", "1:29: accounts.A.exports needs a stream or a service"},
		{"accounts { A { exports: [ { stream: x, response: single } ] } }", "is for services"},
		{"accounts { A { imports: [ { stream: { account: B } } ] } }", "needs an account and a subject"},
		{"accounts { A { msg_trace: { dest: a, sampling: 0 } } }", "1:38: accounts.A.msg_trace.sampling: must be a percentage, from 1 to 100"},
		{"accounts { A { msg_trace: { dest: a, sample: 1 } } }", `1:38: unknown key "sample"`},
		{"mappings { a: [ { destination: b } ] }", "weight: is missing, it is a percentage"},
		{"mappings { a: [ { destination: b, weight: 101 } ] }", "must be a percentage, from 0 to 100"},
		{"system_account: X", `1:1: system_account: there is no account "X"`},
		{"websocket {}", "1:1: websocket: needs a port, such as 8080"},
		{"websocket { port: 1, origns: [a] }", `1:22: unknown key "origns", did you mean origins?`},
		{"websocket { port: 1, jwt_cookie: a }", "1:22: websocket.jwt_cookie: shoal has no JWTs"},
		{"websocket { port: 1, authorization { user: a } }", "1:22: websocket.authorization: needs both a user and a password, or neither"},
		{"websocket { port: 1, authorization { token: s3cret } }\nauthorization { users: [ {user: a, password: b} ] }",
			"1:22: websocket.authorization: cannot be combined with a list of users, which also applies to WebSocket"},
		{"websocket { port: 1, no_auth_user: x }", "1:22: websocket: "},
		{"mqtt: true", "1:1: mqtt: shoal has no MQTT; remove it, or start with --ignore_unsupported"},
		{"mqtt {}", "1:1: mqtt: shoal has no MQTT; remove it, or start with --ignore_unsupported"},
		{"tls { ocsp_peer: true }", "1:7: tls.ocsp_peer: shoal has no OCSP"},
		{"port: 4222 5\n x", "FILE:1: expected a top-level value to end with a new line"},
		{"}", ""},
		{"a: {", "FILE:1: unexpected EOF processing map"},
		{"password: $s3cret", "FILE:1: a variable is neither defined above nor in the environment"},
		{"password: $S3CRET", "FILE:1: a variable is neither defined above nor in the environment"},
		{"ADMIN = {}\npermissions: $ADMN", "FILE:2: $ADMN is neither defined above nor in the environment, did you mean $ADMIN?"},
		{"permissions: $TEST_NOBODY", "FILE:1: $TEST_NOBODY is neither defined above nor in the environment"},
		{"password: 99999999999999999999", "FILE: a number is too large; a string of digits needs quotes"},
		{"port: 1\ninclude \"nowhere.conf\"", "nowhere.conf, which cannot be read: no such file or directory"},
		{"port: 1\ncluster { include 'nowhere.conf' }", "FILE:2: includes /"},
		{"\ufeffport: 1", "FILE: begins with a byte order mark, as some editors for Windows write it; save it as UTF-8 without BOM"},
	}
	for _, tt := range tests {
		t.Run(tt.text, func(t *testing.T) {
			path := write(t, "shoal.conf", tt.text)
			_, _, err := Load(path, false)
			if tt.want == "" {
				return // only check that Load does not panic
			}
			if err == nil {
				t.Fatal("was accepted")
			}
			want := strings.ReplaceAll(tt.want, "FILE", path)
			if want[0] >= '1' && want[0] <= '9' {
				want = path + ":" + want
			}
			if got := err.Error(); !strings.Contains(got, want) {
				t.Errorf("got  %s\nwant %s", got, want)
			}
			for _, secret := range []string{"s3cret", "5373", "9999"} {
				if strings.Contains(strings.ReplaceAll(err.Error(), filepath.Dir(path), ""), secret) {
					t.Errorf("the error shows a secret: %v", err)
				}
			}
		})
	}
}

// TestErrorsAreReportedOnce checks that one mistake causes one error.
func TestErrorsAreReportedOnce(t *testing.T) {
	for _, text := range []string{
		`authorization { users: [ { user: a, password: "$2a$11$short" } ] }`,
		`accounts { A { users: [ { user: a, password: "$2a$11$short" } ] } }`,
		`authorization { users: [ { user: a, password: b, permissions: { publish: [] } } ] }`,
		`cluster { authorization { user: a, password: "$2a$11$short" } }`,
		`authorization { user: a, password: "$2a$11$short" }`,
	} {
		_, _, err := Load(write(t, "x.conf", text), false)
		if list, ok := err.(Errors); !ok || len(list) != 1 {
			t.Errorf("%s: got %v", text, err)
		}
	}
}

func TestErrorsAreReportedTogether(t *testing.T) {
	path := write(t, "x.conf", "gateway {}\nprot: 4222\nleafnodes {}\nmqtt {}\noperator: x\nresolver: MEMORY\nauthorization { auth_callout {} }\ndisable_sublist_cache: true")
	_, warnings, err := Load(path, false)
	list, ok := err.(Errors)
	if !ok || len(list) != 7 {
		t.Fatalf("got %v", err)
	}
	for i, e := range list {
		if e.Line != i+1 || e.File != path {
			t.Errorf("error %d: %v", i, e)
		}
	}
	if len(warnings) != 1 || warnings[0].Line != 8 {
		t.Errorf("got warnings %v", warnings)
	}
	if _, warnings, err = Load(path, true); len(err.(Errors)) != 1 || len(warnings) != 7 {
		t.Errorf("got %v and %v", warnings, err)
	}
}

func TestNearest(t *testing.T) {
	names := []string{"port", "host", "max_payload", "max_pending"}
	for key, want := range map[string]string{"prot": "port", "max_paylod": "max_payload", "maxpayload": "max_payload", "xyz": "", "": "", "p": "", "prxx": ""} {
		if got := errtext.Nearest(key, names); got != want {
			t.Errorf("%q is near %q, want %q", key, got, want)
		}
	}
}
