package command

import (
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"shoal/command/console"
)

// TestMistakes checks that each usage error is one line that starts with the offending input.
func TestMistakes(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, []byte("not a pid"), 0o600); err != nil {
		t.Fatal(err)
	}
	below := filepath.Join(file, "below") // not writable, even for root
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	taken := strconv.Itoa(portOf(listener.Addr()))

	tests := []struct {
		args string
		want string
	}{
		{"-p 99999", "-p: 99999 is not a port, use 1 to 65535, or -1 for any free one"},
		{"--port=-2", "--port: -2 is not a port, use 1 to 65535, or -1 for any free one"},
		{"-p x", `-p: "x" is not a port, use 1 to 65535, or -1 for any free one`},
		{"-p", "-p: needs a value"},
		{"-p 1 --port 2", "-p: is given twice, also as --port"},
		{"-clusters nats://x:1", "--clusters: unknown flag, did you mean --cluster?"},
		{"-VVV", "-VVV: unknown flag, did you mean -VV?"},
		{"---p", "---p: is not a flag, see shoal --help"},
		{"-D=perhaps", `-D: "perhaps" is neither true nor false`},
		{"4222", "4222: unknown command, see shoal --help"},
		{"-p 4333 server -D", "server: unknown command, shoal alone starts a server, as in shoal -p 4222"},
		{"start", "start: unknown command, shoal alone starts a server, as in shoal -p 4222"},
		{"stop", "stop: unknown command, shoal --signal quit stops a server"},
		{"pbu a b", "pbu: unknown command, did you mean pub?"},
		{"subscribe a", "subscribe: unknown command, did you mean sub?"},
		{"req a", "req: unknown command, did you mean request?"},
		{"help pbu", "pbu: unknown command, did you mean pub?"},
		{"--help pbu", "pbu: unknown command, did you mean pub?"},
		{"help pub sub", `"sub" is one argument too many: shoal help [COMMAND|all]`},
		{"version x", `"x" is one argument too many: shoal version`},
		{"pub:s3cret@a", `"xxxxx@a": unknown command, see shoal --help`},
		{"--prot 4333", "--prot: unknown flag, did you mean --port?"},
		{"-prot=4333", "--prot: unknown flag, did you mean --port?"},
		{"--password x", "--password: unknown flag, did you mean --pass?"},
		{"--username x", "--username: unknown flag, did you mean --user?"},
		{"--token x", "--token: unknown flag, did you mean --auth?"},
		{"--host x", "--host: unknown flag, did you mean --addr?"},
		{"--listen x", "--listen: unknown flag, did you mean --addr?"},
		{"--http 8222", "--http: unknown flag, did you mean --http_port?"},
		{"--monitor 8222", "--monitor: unknown flag, did you mean --http_port?"},
		{"--log_fil x", "--log_fil: unknown flag, did you mean --log?"},
		{"help --all", "--all: unknown flag, did you mean shoal help all?"},
		{"--help=all", "--help: did you mean shoal help all?"},
		{"help al", "al: unknown command, did you mean shoal help all?"},
		{"-m off", `-m: "off" is not a port, use 1 to 65535, or -1 for any free one; 0 is off`},
		{"--m 4333 -x", "-x: unknown flag, see shoal --help"},
		{"pub a b --cuont 3", "--cuont: unknown flag, did you mean --count?"},
		{"--max_payload 1TB", `--max_payload: "1TB" is not a size, use bytes or a unit as in 64MB`},
		{"--max_payload 64MB --max_pending 1MB", "--max_payload: 67108864 exceeds max_pending (1048576)"},
		{"--max_connections 0", "--max_connections: 0 is not a valid limit, use -1 to refuse all clients"},
		{"--max_connections -2", "--max_connections: -2 is too small, use at least -1"},
		{"--max_subscription_tokens 256", "--max_subscription_tokens: 256 is too large, use 255 at most"},
		{"--ping_interval soon", `--ping_interval: "soon" is not a duration, write it like 500ms, 10s or 2m`},
		{"--ping_interval -1s", `--ping_interval: "-1s" is too short, use more than 0s`},
		{"--client_advertise host:port", `--client_advertise: "port" is not a port`},
		{"--remote_syslog localhost", `--remote_syslog: "localhost" is not the address of a syslog, write it like udp://127.0.0.1:514, tcp://host:514 or unixgram:///dev/log`},
		{"-s --log_format json", "--log_format: syslog does not support JSON, use text"},
		{"-r unix:///nowhere/log", "--remote_syslog: cannot be reached: no such file or directory"},
		{"--log_size_limit 0", `--log_size_limit: 0 is too small, use at least 1 byte`},
		{"--log_format xml", `--log_format: "xml" is not a format, use text or json`},
		{"--user bob", "--user: needs --pass as well"},
		{"--user= --pass=", "--user: is empty, leave it out to run without authentication"},
		{"--auth=", "--auth: is empty, leave it out to run without authentication"},
		{"--pass x", "--pass: needs --user as well"},
		{"--auth x --user bob --pass x", "--auth: a token replaces --user and --pass, use either"},
		{"--user bob --pass $2a$10$short", "--pass: the password looks like a bcrypt hash but is damaged, " +
			"quote it so that the shell does not expand $"},
		{"-l " + below, "--log: cannot write " + below + ": not a directory"},
		{"-P " + below, "--pid: cannot write " + below + ": not a directory"},
		{"--ports_file_dir " + below, "--ports_file_dir: cannot write to " + below + ": not a directory"},
		{"-a 127.0.0.1 -p " + taken, "--port: " + taken + " is in use on 127.0.0.1, stop the program that uses it or choose another port"},
		{"-a 127.0.0.1 -m " + taken, "--http_port: " + taken + " is in use on 127.0.0.1, stop the program that uses it or choose another port"},
		{"--profile " + taken, "--profile: " + taken + " is in use on 127.0.0.1, stop the program that uses it or choose another port"},
		{"-a 127.0.0.1 -p 14223 -m 14223", "--http_port: 14223 is already the port for clients, choose another"},
		{"-a 127.0.0.1 -p 14223 --ws_port 14223 --ws_no_tls", "--ws_port: 14223 is already the port for clients, choose another"},
		{"-p 14223 -m 0 --profile 14223", "--profile: 14223 is already the port for clients, choose another"},
		{"-a 127.0.0.1 -p 6222 --join a", "--cluster: 6222 is already the port for clients, choose another, as in --cluster nats://:6333"},
		{"-a 127.0.0.1 -m 14223 --cluster nats://:14223", "--http_port: 14223 is already the port for other servers, choose another"},
		{"-a 127.0.0.1:14223", "--addr: takes no port, write -a 127.0.0.1 -p 14223"},
		{"-a [::1]:14223", "--addr: takes no port, write -a ::1 -p 14223"},
		{"-a 192.0.2.1 -p -1", "--addr: 192.0.2.1 is not an address of this machine"},
		{"-sl dance", `--signal: "dance" is not a command, use ldm, quit, reload, reopen, stop, term`},
		{"-sl term=" + below, `--signal: "` + below + `" is neither a process ID nor a pid file that can be read: not a directory`},
		{"-sl term=" + file, "--signal: " + file + " does not contain a process ID"},
		{"-sl term=-1", "--signal: -1 is not a process ID"},
		{"-sl term=999999999", "--signal: there is no process 999999999"},

		{"--routes nats://a:1", "--routes: they need --cluster as well, for the port that peers connect to"},
		{"--routes nats://:1", `--routes: "nats://:1": has no host, write nats://host:6222`},
		{"--routes nats://u:s3cret@a:x", `--routes: "nats://xxxxx@a:x": is not a URL, write nats://host:6222, ` +
			`and in a user or password %40 for @, %2F for / and so on`},
		{"--routes a:99999", `--routes: "a:99999": needs the port that the other server listens on, 1 to 65535`},
		{"--routes a:-1", `--routes: "a:-1": needs the port that the other server listens on, 1 to 65535`},
		{"--routes http://u:s3cret@a", `--routes: "http://xxxxx@a": "http" is not a route scheme, write nats://`},
		{"--routes nats://a/b", `--routes: "nats://a/b": has extra text after the port, write nats://host:6222`},
		{"-routes nats://a, nats://u:s3cret@b", `"nats://xxxxx@b": unknown command, see shoal --help`},
		{"--cluster=", `--cluster: "": has neither host nor port, write nats://host:6222`},
		{"--cluster nats://u:s3/cret@a:1", `--cluster: "nats://xxxxx@a:1": is not a URL, write nats://host:6222, ` +
			`and in a user or password %40 for @, %2F for / and so on`},
		{"--cluster_listen nats://bob:@a:1", `--cluster_listen: "nats://xxxxx@a:1": needs both a user and a password before the @, or neither`},
		{"--cluster nats://bob@a:1", "--cluster: names a user but no password, write nats://USER:PASSWORD@host or add --cluster_pass_file"},
		{"--cluster nats://bob:s3cret@a:1 --cluster_pass_file f", "--cluster_pass_file: --cluster has a password as well, leave one of them out"},
		{"--cluster_pass_file " + below, "--cluster_pass_file: cannot read " + below + ": not a directory"},
		{"--cluster nats://127.0.0.1:-1 --cluster_pass_file=", "--cluster_pass_file: is empty, leave it out to run without authentication"},
		{"--cluster_pass_file s3cret/RGVhZGJlZWY=", "--cluster_pass_file: takes the name of a file, but this file does not exist; to create it, write ./ before the name"},
		{"--invite=", "--invite: is empty, leave it out to start a new cluster"},
		{"--invite " + below, "--invite: is neither an invitation, which begins with shoal1-, nor the name of a file that can be read: not a directory"},
		{"--invite shoal1-s3cret", "--invite: a part of the invitation is missing or mistyped, copy it again"},
		{"--invite -", "--invite: the input is empty, shoal invite creates an invitation"},
		{"--cluster nats://bob:$2a$10$short@a:1", `--cluster: "nats://xxxxx@a:1": the password looks like a bcrypt hash but is damaged, ` +
			"quote it so that the shell does not expand $"},
		{"--cluster 6333", "--cluster: 6333 is a port, write nats://:6333"},
		{"--cluster off", "--cluster: takes a URL, leave it out for a standalone server"},
		{"--cluster on", "--cluster: takes a URL, write nats://:6222"},
		{"--cluster nats://a:0", `--cluster: "nats://a:0": 0 is not a port, use 1 to 65535`},
		{"--cluster a:1 --cluster_listen b:1", "--cluster_listen: is given twice, also as --cluster"},
		{"--cluster a:1 --cluster_name _", "--cluster_name: the name _ is reserved, choose another"},
		{"--cluster a:1 --cluster_advertise h:x", `--cluster_advertise: "x" is not a port`},
		{"--connect_retries -1", "--connect_retries: -1 is too small, use at least 0"},
		{"--cluster a:1 --pool_size 65", "--pool_size: 65 is not from 0 to 64"},
		{"--cluster a:1 --compression zip", `--compression: "zip" is not off, accept, s2_auto, s2_uncompressed, s2_fast, s2_better or s2_best`},
		{"--ready_timeout 0", "--ready_timeout: 0 is too short, use more than 0s"},
		{"--lame_duck_duration 1s --lame_duck_grace_period 2s", "--lame_duck_grace_period: 2s exceeds lame_duck_duration (1s)"},
		{"-p -1 --cluster nats://127.0.0.1:" + taken, "--cluster: " + taken + " is in use on 127.0.0.1, stop the program that uses it or choose another port, " +
			"as in --cluster nats://:6333"},
		{"-a 127.0.0.1 -p -1 --cluster nats://192.0.2.1:-1", "--cluster: 192.0.2.1 is not an address of this machine"},

		{"--config=", "--config: is empty, leave it out to run without a file"},
		{"--cluster a:1 --join a --no_gossip", "--join: it needs gossip, remove --no_gossip"},
		{"--cluster a:1 --join nats://u:s3cret@a", `--join: "nats://xxxxx@a": takes no user and password, the cluster's credentials are used`},
		{"--cluster a:1 --join http://a", `--join: "http://a": "http" is not a route scheme, write nats://`},
		{"--cluster a:1 --join a:x", `--join: "a:x": is not a URL, write nats://host:6222, and in a user or password %40 for @, ` +
			`%2F for / and so on`},
		{"--cluster a:1 --join a:0", `--join: "a:0": needs the port that the other server listens on, 1 to 65535`},
		{"--cluster a:1 --join :1", `--join: ":1": has no host, write host or host:6222`},
		{"--join=", "--join: names no server, write host or host:6222"},
		{"--join ,", "--join: names no server, write host or host:6222"},
		{"--join 6222", `--join: "6222": has no host, write host or host:6222`},
		{"--join a:", `--join: "a:": needs the port that the other server listens on, 1 to 65535`},
		{"--join srv://", `--join: "srv://": is not the name of a SRV record, write srv://name`},
		{"--cluster a:1 --join srv://a:1", `--join: "srv://a:1": is not the name of a SRV record, write srv://name`},
		{"--gossip_profile fast", `--gossip_profile: "fast" is not a profile, use local, lan or wan`},
		{"--gossip_key f", "--gossip_key: needs --cluster as well, a standalone server does not gossip"},
		{"--cluster a:1 --gossip_key " + below, "--gossip_key: cannot read " + below + ": not a directory"},
		{"--cluster a:1 --gossip_key " + file, "--gossip_key: key 1 is not base64, shoal keys generate creates a valid key"},
		{"--cluster a:1 --gossip_key pXvpA6Ohd4oIQ3qJLmpJqA==", "--gossip_key: takes the name of a file, not a key: other users can see arguments"},
		{"--cluster a:1 --state_dir " + below, "--state_dir: cannot create " + below + ": not a directory"},
		{"keys", "an action is missing: shoal keys ACTION [KEY]"},

		{"-p 4333 pub a b", `-p: is a flag of the server; the flags of "shoal pub" come after it`},
		{"stream veiw A -s x", "veiw: unknown action, did you mean view?"},
		{"help kv frobnicate", "frobnicate: unknown action, see shoal help kv"},
		{"stream -s x ls", "-s: unknown flag, the flags come after the action"},
		{"stream add", "an argument is missing: shoal stream add STREAM [SUBJECT...]"},
		{"stream add A --max-age 1h", "--max-age: unknown flag, did you mean --max_age?"},
		{"stream add A --retention work", `--retention: "work" is unknown, use limits, interest or workqueue`},
		{"kv rm A key", `"key" is one argument too many: shoal kv rm BUCKET`},
		{"consumer add A b --from 0", `--from: "0" is unknown, use all, new, last, a sequence or a time such as 2h`},
		{"pub", "a subject is missing: shoal pub SUBJECT [BODY]"},
		{"pub a b c", `"c" is one argument too many, quote a text with spaces: shoal pub SUBJECT [BODY]`},
		{"pub a -1", "-1: unknown flag, see shoal pub --help; write -- before an argument that begins with a dash"},
		{"pub a..b x", `"a..b" is not a subject: a token between its dots is empty`},
		{"pub a.> x", `"a.>" has wildcards, which are allowed only in subscriptions`},
		{"pub a x --reply b.", `--reply: "b." is not a subject: a token between its dots is empty`},
		{"pub a x -H key", `-H: "key" is not a header, write key:value`},
		{"pub a x --count 0", "--count: 0 is too small, use at least 1"},
		{"sub a.>.b", `"a.>.b" is not a subject: > can only be its last token`},
		{"sub a --queue", "--queue: needs a value"},
		{"sub a --timeout never", `--timeout: "never" is not a duration, write it like 500ms, 10s or 2m`},
		{"reply a", "specify either a BODY or --echo"},
		{"reply a b --echo", "specify either a BODY or --echo"},
		{"request a.* x", `"a.*" has wildcards, which are allowed only in subscriptions`},
		{"bench a b", `"b" is one argument too many, quote a text with spaces: shoal bench [SUBJECT]`},
		{"bench a.*", `"a.*" has wildcards, which are allowed only in subscriptions`},
		{"bench --size 4", "--size: 4 is too small, a message needs 16 bytes for its sequence number and timestamp"},
		{"bench --size 1TB", `--size: "1TB" is not a size, use bytes or a unit as in 64MB`},
		{"bench --pubs 0", "--pubs: 0 is too small, use at least 1"},
		{"bench --pubs 3 --msgs 2", "--msgs: 2 is too few for 3 publishers"},
		{"bench --pubs 2000 --subs 2000", "--subs: 2000 times 2000 publishers is too many, at most 1000000 pairs can be checked"},
		{"bench --queue q --subs 0", "--subs: a queue group needs subscribers"},
		{"bench --request --subs 0", "--subs: without responders, requests need the SUBJECT of an existing service"},
		{"bench --msgs 1 --duration 1s", "--msgs: cannot be combined with --duration"},
		{"bench --rate 1 --in_flight 1", "--in_flight: cannot be combined with --rate, it applies only at full speed"},
		{"bench --json --csv", "--json: cannot be combined with --csv"},
		{"bench --warmup x", `--warmup: "x" is not a duration, write it like 500ms, 10s or 2m`},
		{"bench --rate fast", `--rate: "fast" is not a whole number`},
	}
	for _, tt := range tests {
		t.Run(tt.args, func(t *testing.T) {
			status, stdout, stderr := runCommand("", strings.Fields(tt.args)...)
			if want := "shoal: " + tt.want + "\n"; status != 1 || stderr != want || stdout != "" {
				t.Errorf("status %d, stdout %q\nstderr %swant   %s", status, stdout, stderr, want)
			}
		})
	}
}

func TestHelp(t *testing.T) {
	for _, tt := range []struct {
		args     string
		contains []string
	}{
		{"--help", []string{"-p, --port PORT", "(4222)", "pub SUBJECT [BODY]", "[$SHOAL_PASS]", "shoal help all"}},
		{"-h", []string{"-m, --http_port PORT"}},
		{"--help all", []string{"-DV, -DVV", "Limits:", "-sl, --signal CMD[=PID]", "-h, --help"}},
		{"help all", []string{"-DV, -DVV", "Limits:", "-sl, --signal CMD[=PID]", "-v, --version"}},
		{"help", []string{"-p, --port PORT", "shoal help all"}},
		{"help pub", []string{"shoal pub SUBJECT [BODY]", "-H, --header KEY:VALUE"}},
		{"--help pub", []string{"shoal pub SUBJECT [BODY]"}},
		{"sub --help", []string{"shoal sub SUBJECT", "--queue GROUP", "-s, --server URL", "[$SHOAL_URL, $NATS_URL]"}},
		{"bench --help", []string{"shoal bench [SUBJECT]", "--rate N", "--warmup TIME", "(500ms)"}},
		{"stream", []string{"shoal stream ACTION", "purge STREAM [PATTERN]"}},
		{"consumer --help", []string{"next STREAM CONSUMER"}},
		{"help kv put", []string{"shoal kv put BUCKET KEY [VALUE]", "--revision N"}},
		{"stream add A -h", []string{"--max_age TIME", "--domain NAME"}},
		{"request -h", []string{"--replies N", "-H, --header KEY:VALUE"}},
	} {
		status, stdout, stderr := runCommand("", strings.Fields(tt.args)...)
		if status != 0 || stderr != "" {
			t.Errorf("%s: status %d, stderr %q", tt.args, status, stderr)
		}
		for _, text := range tt.contains {
			if !strings.Contains(stdout, text) {
				t.Errorf("%s does not mention %q", tt.args, text)
			}
		}
		headings := make(map[string]bool)
		for line := range strings.Lines(stdout) {
			if headings[line] && strings.HasSuffix(line, ":\n") {
				t.Errorf("%s: %q is there twice", tt.args, line)
			}
			headings[line] = true
			if line = strings.TrimSuffix(line, "\n"); len(line) > console.Width || strings.TrimRight(line, " ") != line {
				t.Errorf("%s: a line is too long or ends in blanks: %q", tt.args, line)
			}
		}
	}
}

// TestShortHelp checks that the short help lists exactly the common flags.
func TestShortHelp(t *testing.T) {
	_, stdout, _ := runCommand("", "--help")
	_, flags, _ := strings.Cut(stdout, "\nCommon server flags")
	if n := strings.Count(flags, "\n  -"); n != len(commonFlags) {
		t.Errorf("%d flags, want %d:\n%s", n, len(commonFlags), flags)
	}
}

func TestVersion(t *testing.T) {
	for _, flag := range []string{"-v", "--version", "version"} {
		status, stdout, _ := runCommand("", flag)
		if status != 0 || !strings.HasPrefix(stdout, "shoal version ") {
			t.Errorf("%s: status %d, %q", flag, status, stdout)
		}
	}
}
