package config

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"shoal/node"
	"shoal/node/auth"
)

// TestDuplicateKeys checks that the last key for an option wins under any alias, with a warning.
func TestDuplicateKeys(t *testing.T) {
	t.Setenv("TEST_TOKEN", "s3cret")
	for _, test := range []struct {
		text, warning string
		change        func(*Settings)
	}{
		{"http: 8222\nhttp_port: 8222", "2:1: http_port: repeats http in line 1, one of them is enough",
			func(s *Settings) { s.Monitor.Port = 8222 }},
		{"http: 8222\nmonitor_port: 8223", "2:1: monitor_port: overrides http in line 1, which has another value; remove one of them",
			func(s *Settings) { s.Monitor.Port = 8223 }},
		{"http_port: 8223\nhttp: \"127.0.0.1:8222\"", "2:1: http: overrides http_port in line 1",
			func(s *Settings) { s.Monitor = Monitor{Host: "127.0.0.1", Port: 8222} }},
		{"http: \"127.0.0.1:8222\"\nhttp_port: 8223", "2:1: http_port: overrides http in line 1",
			func(s *Settings) { s.Monitor = Monitor{Host: "127.0.0.1", Port: 8223} }},
		{"monitor_port: 1\nhttp_port: 2", "2:1: http_port: overrides monitor_port in line 1", func(s *Settings) { s.Monitor.Port = 2 }},
		{"port: 4333\nPort: 4444", "2:1: Port: overrides port in line 1", func(s *Settings) { s.Node.Port = 4444 }},
		{"max_connections: 1\nmax_conn: 2", "2:1: max_conn: overrides max_connections in line 1", func(s *Settings) { s.Node.MaxConnections = 2 }},
		{"server_tags: [a]\nSERVER_TAGS: [a]", "2:1: SERVER_TAGS: repeats server_tags", func(s *Settings) { s.Node.Tags = []string{"a"} }},
		{"server_tags: [a]\nSERVER_TAGS: b", "2:1: SERVER_TAGS: overrides", func(s *Settings) { s.Node.Tags = []string{"b"} }},
		{"authorization { user: u, pass: s3cret\npassword: s4cret }", "2:1: authorization.password: overrides pass in line 1",
			func(s *Settings) { s.Auth.User, s.Auth.Password = "u", "s4cret" }},
		{"port: 4333\n# port: 1\n port: 4444", "3:2: port: overrides the same key in line 1; merge them or remove one", func(s *Settings) { s.Node.Port = 4444 }},
		{"{\"port\": 4333,\n\"port\": 4444}", "2:1: port: overrides the same key", func(s *Settings) { s.Node.Port = 4444 }},
		{"authorization { user: u, password: s3cret }\nauthorization { timeout: 1 }", "2:1: authorization: overrides the same key in line 1",
			func(s *Settings) { s.Node.AuthTimeout = time.Second }},
		{"accounts { A {}\nB {}\nA { limits { max_subs: 1 } } }", "3:1: A: overrides the same key", func(s *Settings) {
			s.Node.Accounts = []node.AccountOptions{{Name: "B"}, {Name: "A", Limits: node.AccountLimits{MaxSubscriptions: 1}}}
		}},
		{"host: \"::1\", port: 1\nlisten: \"127.0.0.1:4333\"", "2:1: listen: is set together with host and port, and the last key wins; remove one or the other",
			func(s *Settings) { s.Node.Host, s.Node.Port = "127.0.0.1", 4333 }},
		{"authorization { PASS: s3cret\nusers: [ {user: alice, password: secret} ] }", "1:17: authorization.PASS: has no effect with a list of users",
			func(s *Settings) { s.Auth.Users = []auth.User{{Name: "alice", Password: "secret"}} }},
		{"authorization { token: \"$TEST_TOKEN\" }", `1:17: authorization.token: is the literal string "$TEST_TOKEN" because of its quotes; remove them to use the variable`,
			func(s *Settings) { s.Auth.Token = "$TEST_TOKEN" }},
		{"listen: 4333\nport: 4444", "2:1: port: overrides listen in line 1", func(s *Settings) { s.Node.Port = 4444 }},
		{"port: 4444\nlisten: \"127.0.0.1:4333\"", "2:1: listen: overrides port in line 1",
			func(s *Settings) { s.Node.Host, s.Node.Port = "127.0.0.1", 4333 }},
		{"host: \"::1\"\nlisten: \"127.0.0.1:4333\"", "2:1: listen: overrides host in line 1",
			func(s *Settings) { s.Node.Host, s.Node.Port = "127.0.0.1", 4333 }},
		{"listen: 4333\nhost: \"::1\"", "", func(s *Settings) { s.Node.Host, s.Node.Port = "::1", 4333 }},
	} {
		t.Run(test.text, func(t *testing.T) {
			path := write(t, "shoal.conf", test.text)
			got, warnings, err := Load(path, false)
			if err != nil {
				t.Fatal(err)
			}
			want := Default()
			test.change(want)
			got.Digest, got.keys = "", nil
			if !reflect.DeepEqual(got, want) {
				t.Errorf("got  %+v\nwant %+v", got, want)
			}
			switch {
			case test.warning == "" && len(warnings) == 0:
			case test.warning == "" || len(warnings) != 1 || !strings.HasPrefix(warnings[0].String(), path+":"+test.warning):
				t.Errorf("got warnings %v, want %q", warnings, test.warning)
			case strings.Contains(warnings[0].Text, "cret"):
				t.Errorf("the warning shows a secret: %v", warnings[0])
			}
		})
	}
}

// TestVariables checks that a variable may have the name of a real key.
func TestVariables(t *testing.T) {
	alice := []auth.User{{Name: "alice", Password: "secret"}}
	cluster := func(s *Settings) {
		c := &s.Node.Cluster
		c.Host, c.Port, c.User, c.Password = "0.0.0.0", 6222, "r", "x"
	}
	for _, test := range []struct {
		text   string
		change func(*Settings)
	}{
		{"authorization { PASS: secret\n users: [ {user: alice, password: $PASS} ] }", func(s *Settings) { s.Auth.Users = alice }},
		{"authorization { USER: alice\n TOKEN: secret\n users: [ {user: $USER, password: $TOKEN} ] }", func(s *Settings) { s.Auth.Users = alice }},
		{"authorization { users: [ { PASS: secret\n user: alice, password: $PASS} ] }", func(s *Settings) { s.Auth.Users = alice }},
		{"authorization { PASS: secret\n user: alice\n password: $PASS }", func(s *Settings) { s.Auth.User, s.Auth.Password = "alice", "secret" }},
		{"authorization { PASS: secret\n token: $PASS }", func(s *Settings) { s.Auth.Token = "secret" }},
		{"authorization { TOKEN: secret\n user: alice\n password: $TOKEN }", func(s *Settings) { s.Auth.User, s.Auth.Password = "alice", "secret" }},
		{"accounts { PASS: secret\n A { users: [ {user: alice, password: $PASS} ] } }", func(s *Settings) {
			s.Node.Accounts = []node.AccountOptions{{Name: "A"}}
			s.Auth.Users = []auth.User{{Name: "alice", Password: "secret", Account: "A"}}
		}},
		{"cluster { authorization { PASS: x\n user: r\n password: $PASS } }", cluster},
		{"cluster { authorization { TOKEN: x\n user: r\n password: $TOKEN } }", cluster},
		{"cluster { PORT: 6222\n port: $PORT\n authorization { user: r, password: x } }", cluster},
		{"websocket { PORT: 80\n port: $PORT\n no_tls: true, authorization { PASS: p\n user: u\n password: $PASS } }", func(s *Settings) {
			s.Node.WebSocket = &node.WebSocketOptions{Port: 80, NoTLS: true}
			s.WebSocketAuth.User, s.WebSocketAuth.Password = "u", "p"
		}},
	} {
		t.Run(test.text, func(t *testing.T) {
			got, warnings, err := Load(write(t, "shoal.conf", test.text), false)
			if err != nil {
				t.Fatal(err)
			}
			if len(warnings) > 0 {
				t.Errorf("got warnings %v", warnings)
			}
			want := Default()
			test.change(want)
			got.Digest, got.keys = "", nil
			if !reflect.DeepEqual(got, want) {
				t.Errorf("got  %+v\nwant %+v", got, want)
			}
		})
	}
	_, _, err := Load(write(t, "shoal.conf", "authorization { PASS: s3cret\n timeout: 1\n default_permissions { publish: $PASS } }"), false)
	if err == nil {
		t.Error("a password without a user was accepted")
	}
}
