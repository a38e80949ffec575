package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"text/template"

	"github.com/nats-io/nats.go"

	"shoal/compat/internal/broker"
)

// A tester starts and stops servers at the request of one test. It implements the calls that the JetStream tests
// make through github.com/synadia-io/orbit.go/ntf-client. One goroutine owns its fields until done is closed.
type tester struct {
	kind broker.Kind
	conn *nats.Conn
	// dir holds the store directories.
	dir  string
	done chan struct{}

	servers []*server
	// logs and err collect the output and the failures of the servers that have stopped.
	logs strings.Builder
	err  error
}

// A server keeps its ports and its store directory across restarts.
type server struct {
	Name    string         `json:"name"`
	Cluster string         `json:"cluster"`
	Port    int            `json:"port"`
	Ports   map[string]int `json:"ports"`
	Running bool           `json:"running"`

	instance string
	config   string
	process  *broker.Server
}

// A request has the fields of all calls.
type request struct {
	JetStream bool `json:"jetstream"`
	Servers   int  `json:"servers"`
	// Snippets are parts of the config file by their place. They are templates that get a server.
	Snippets    map[string]string `json:"snippets"`
	Description string            `json:"description"`
	Instance    string            `json:"instance_id"`
	Name        string            `json:"name"`
}

// startTester serves requests on bus. The tester starts servers of the same kind as bus.
func startTester(bus *broker.Server) (*tester, error) {
	conn, err := nats.Connect(bus.URL(), nats.Timeout(testTimeout))
	if err != nil {
		return nil, err
	}
	t := &tester{kind: bus.Kind, conn: conn, done: make(chan struct{})}
	requests, err := conn.SubscribeSync("tester.>")
	if err = cmp.Or(err, conn.Flush()); err == nil {
		t.dir, err = os.MkdirTemp("", "compat-natsgo-")
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	go t.serve(requests)
	return t, nil
}

// close stops all servers and returns their logs. The error reports servers that crashed or did not stop.
func (t *tester) close() (logs string, err error) {
	t.conn.Close()
	<-t.done
	for _, s := range t.servers {
		t.stop(s)
	}
	return t.logs.String(), errors.Join(t.err, os.RemoveAll(t.dir))
}

func (t *tester) serve(requests *nats.Subscription) {
	defer close(t.done)
	for msg, err := range requests.Msgs() {
		if err != nil {
			return
		}
		response := nats.NewMsg("")
		result, err := t.handle(strings.TrimPrefix(msg.Subject, "tester."), string(msg.Data))
		if err == nil {
			response.Data, err = json.Marshal(result)
		}
		if err != nil {
			response.Header.Set("Nats-Service-Error", err.Error())
			response.Header.Set("Nats-Service-Error-Code", "500")
		}
		_ = msg.RespondMsg(response) // The test reports a missing response.
	}
}

func (t *tester) handle(call, body string) (any, error) {
	var r request
	decoder := json.NewDecoder(strings.NewReader(body))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&r); err != nil {
		return nil, fmt.Errorf("%s: %w", call, err)
	}
	switch call {
	case "create.server", "create.cluster":
		return t.create(strings.TrimPrefix(call, "create."), r)
	case "destroy":
		for _, s := range t.servers {
			if s.instance == r.Instance {
				t.stop(s)
			}
		}
		return map[string]bool{"destroyed": true}, nil
	case "start.server", "stop.server":
		for _, s := range t.servers {
			if s.Name != r.Name {
				continue
			}
			if call == "start.server" {
				return map[string]bool{"started": true}, t.start(s)
			}
			t.stop(s)
			return map[string]bool{"shutdown": true}, nil
		}
		return nil, fmt.Errorf("unknown server %q", r.Name)
	}
	return nil, fmt.Errorf("the tester does not implement %s", call)
}

// create starts an instance, whose kind is "server" or "cluster".
func (t *tester) create(kind string, r request) (any, error) {
	id := fmt.Sprint(kind, len(t.servers))
	servers := make([]*server, max(r.Servers, 1))
	for i := range servers {
		s := &server{Name: fmt.Sprintf("%s-n%d", id, i+1), Ports: make(map[string]int), instance: id}
		for _, name := range []string{"client", "cluster", "leafnode"} {
			port, err := broker.FreePort()
			if err != nil {
				return nil, err
			}
			s.Ports[name], _ = strconv.Atoi(port)
		}
		s.Port = s.Ports["client"]
		if kind == "cluster" {
			s.Cluster = id
		}
		servers[i] = s
	}
	t.servers = append(t.servers, servers...)
	for _, s := range servers {
		var err error
		if s.config, err = t.config(s, servers, r); err != nil {
			return nil, err
		}
		if err := t.start(s); err != nil {
			return nil, err
		}
	}
	return map[string]any{"id": id, "kind": kind, "description": r.Description, "servers": servers}, nil
}

// config returns the config file of s, which is one of the members of an instance.
func (t *tester) config(s *server, members []*server, r request) (string, error) {
	accounts := "accounts {\n$SYS { users: [{user: system, password: password}] }\n"
	for i := 1; i <= 5; i++ {
		accounts += fmt.Sprintf("USERS%d { users: [{user: user%[1]d, password: password}], jetstream: %t }\n", i, r.JetStream)
	}
	parts := []string{
		fmt.Sprintf("server_name: %q\nlisten: 127.0.0.1:%d", s.Name, s.Port),
		cmp.Or(r.Snippets["accounts"], accounts+"}"),
		cmp.Or(r.Snippets["system_account"], `system_account: "$SYS"`),
		cmp.Or(r.Snippets["authorization"], "no_auth_user: user1"),
	}
	if strings.Contains(r.Snippets["accounts"], `{ user: "foo" }`) {
		parts = append(parts, "no_auth_user: foo") // see exceptions.txt
	}
	for place, snippet := range r.Snippets {
		switch place {
		case "accounts", "system_account", "authorization", "jetstream":
		case "leafnode":
			parts = append(parts, strings.Replace(snippet, "port:", `host: "127.0.0.1", port:`, 1))
		default:
			return "", fmt.Errorf("the tester does not implement the snippet %q", place)
		}
	}
	if r.JetStream {
		parts = append(parts, fmt.Sprintf("jetstream {\nstore_dir: %q\n%s\n}", filepath.Join(t.dir, s.Name), r.Snippets["jetstream"]))
	}
	if s.Cluster != "" {
		routes := ""
		for _, member := range members {
			routes += fmt.Sprintf("\"nats://127.0.0.1:%d\"\n", member.Ports["cluster"])
		}
		parts = append(parts, fmt.Sprintf("cluster {\nname: %q\nlisten: 127.0.0.1:%d\nroutes: [\n%s]\n}", s.Cluster, s.Ports["cluster"], routes))
	}
	parsed, err := template.New("config").Parse(strings.Join(parts, "\n") + "\n")
	if err != nil {
		return "", err
	}
	var config strings.Builder
	err = parsed.Execute(&config, s)
	return config.String(), err
}

func (t *tester) start(s *server) error {
	if s.Running {
		return nil
	}
	process, err := broker.Launch(t.kind, s.config)
	if err != nil {
		return err
	}
	if err := process.WaitReady(); err != nil {
		return errors.Join(err, process.Kill())
	}
	s.process, s.Running = process, true
	return nil
}

func (t *tester) stop(s *server) {
	if !s.Running {
		return
	}
	s.Running = false
	t.err = errors.Join(t.err, s.process.Stop())
	fmt.Fprintf(&t.logs, "\nThe log of %s:\n%s", s.Name, s.process.Log())
}
