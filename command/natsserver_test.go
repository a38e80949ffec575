package command

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"shoal/command/console"
	"shoal/node"
)

func TestNATSServerCommandLine(t *testing.T) {
	version := "nats-server: v" + node.ProtocolVersion + "\n"
	for _, tt := range []struct{ args, want string }{
		{"-v", version},
		{"version", version},
		{"-js -p 1 --version", version},
		{"--help_tls", "--tlscert"},
		{"-t -c /dev/null -js --jetstream -m 1 --http_port=2", "is valid"},
		{"-t -c /dev/null -n -v", "is valid"},
		{"-sl=reopen=0*", "no server has a process ID that begins with 0"},
		{"--prot 1", "did you mean --port?"},
		{"-", "unknown command"},
		{"-p", "needs a value"},
	} {
		var out buffer
		run(strings.Fields("/bin/nats-server "+tt.args), console.Streams{Out: &out, Err: &out})
		if got := out.String(); !strings.Contains(got, tt.want) || tt.want == version && got != version {
			t.Errorf("%s: got %q, want %q", tt.args, got, tt.want)
		}
	}
}

func TestNATSServerProcess(t *testing.T) {
	cmd := exec.Command(binary)
	cmd.Args[0] = natsServer
	dir := t.TempDir()
	p := startProcessBy(t, cmd, "-a", "127.0.0.1", "-p", "-1", "--ports_file_dir", dir)
	eventually(t, "the server writes its ports file", func() bool {
		return exists(fmt.Sprintf("%s/nats-server_%d.ports", dir, cmd.Process.Pid))
	})
	if out, err := exec.Command(binary, "-sl", fmt.Sprintf("term=%d*", cmd.Process.Pid)).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	p.waitFor("Server Exiting")
	if strings.Contains(strings.ToLower(p.err.String()), "dashboard") {
		t.Errorf("the server wants the monitoring port:\n%s", p.err.String())
	}
}
