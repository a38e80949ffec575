package compat

import (
	"fmt"
	"net"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nkeys"

	"shoal/compat/internal/broker"
)

// TestMigrateCheck asks nats-servers that use features that shoal lacks.
func TestMigrateCheck(t *testing.T) {
	t.Parallel()
	start := func(format string, args ...any) *broker.Server {
		settings := broker.Settings{"http_port": "-1"}
		settings.AddConfig(fmt.Sprintf(format+"\n", args...))
		return startServer(t, broker.Oracle, settings)
	}
	var ports [4]string
	for i := range ports {
		var err error
		ports[i], err = broker.FreePort()
		must(t, err)
	}
	const accounts = "system_account: SYS, accounts { SYS { users: [{user: sys, password: s3cret}] }, A { jetstream: on, users: [{user: a, password: s3cret}] } }\n"
	login := nats.UserInfo("a", "s3cret")

	hub := start(accounts+`server_name: hub, jetstream { store_dir: %q }, leafnodes { listen: "127.0.0.1:%s" }, mqtt { listen: "127.0.0.1:%s" }`,
		t.TempDir(), ports[0], ports[1])
	start(`server_name: edge, leafnodes { remotes: [{url: "nats://a:s3cret@127.0.0.1:%s"}] }`, ports[0])
	sensor, err := net.Dial("tcp", "127.0.0.1:"+ports[1])
	must(t, err)
	defer sensor.Close()
	_, err = sensor.Write([]byte("\x10\x1d\x00\x04MQTT\x04\xc2\x00\x00\x00\x06sensor\x00\x01a\x00\x06s3cret"))
	must(t, err)
	js, err := connect(t, hub, login).JetStream(nats.MaxWait(testTimeout))
	must(t, err)
	bucket, err := js.CreateKeyValue(&nats.KeyValueConfig{Bucket: "settings"})
	must(t, err)
	_, err = bucket.WatchAll()
	must(t, err)
	_, err = js.AddStream(&nats.StreamConfig{Name: "COPY", Mirror: &nats.StreamSource{Name: "KV_settings"}})
	must(t, err)

	key, err := nkeys.CreateAccount()
	must(t, err)
	issuer, err := key.PublicKey()
	must(t, err)
	const gateway = accounts + `gateway { name: %s, listen: "127.0.0.1:%s", gateways: [{name: east, url: "nats://127.0.0.1:%s"}] }` + "\n"
	east := start(gateway+`server_name: e1, leafnodes { listen: "127.0.0.1:-1" }`, "east", ports[2], ports[2])
	west := start(gateway+"authorization { auth_callout { issuer: %s, account: A, auth_users: [a, sys] } }", "west", ports[3], ports[2], issuer)
	subscribe(t, connect(t, west, login, nats.Name("gatekeeper")), "$SYS.REQ.USER.AUTH")

	atHub := []string{"1 server (nats-server", "2 clients, 2 streams", "1 consumer.", "2 things do not work", "key-value buckets", "mirrors",
		"leaf nodes: edge at 127.0.0.1 (account A).", "MQTT: sensor at 127.0.0.1 (account A).", "copy: COPY (account A), KV_settings (account A)."}
	const callout = "callouts: gatekeeper at 127.0.0.1 (account A)."
	wantCheck(t, hub.Monitor, atHub...)
	wantCheck(t, "nats://sys:s3cret@"+hub.Addr, atHub...)
	wantCheck(t, west.Monitor, callout)
	wantCheck(t, "nats://sys:s3cret@"+east.Addr, "2 servers", "gateways: cluster east, cluster west.", "e1 (configured, but unused", callout)
}

// wantCheck repeats the check until the report has all parts, because the servers may still be connecting.
func wantCheck(t *testing.T, url string, parts ...string) {
	t.Helper()
	binary, err := broker.Shoal.Binary()
	must(t, err)
	for deadline := time.Now().Add(meshTimeout); ; time.Sleep(250 * time.Millisecond) {
		cmd := exec.Command(binary, "migrate", "--check", url)
		out, err := cmd.CombinedOutput()
		got := strings.Join(strings.Fields(string(out)), " ")
		ok := cmd.ProcessState.ExitCode() == 2 && !strings.Contains(got, "s3cret")
		for _, part := range parts {
			ok = ok && strings.Contains(got, part)
		}
		if ok {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%v\n%s\nwant status 2 and %q", err, out, parts)
		}
	}
}
