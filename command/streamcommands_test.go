package command

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// step is a command line and a pattern for its output. A pattern that begins with "shoal: " expects a failure.
type step struct{ args, want string }

func runSteps(t *testing.T, s *server, steps ...step) {
	t.Helper()
	for _, step := range steps {
		status, stdout, stderr := runCommand("from stdin", append(strings.Fields(step.args), "-s", s.url())...)
		if (status != 0) != strings.HasPrefix(step.want, "shoal: ") || !regexp.MustCompile("(?s)"+step.want).MatchString(stdout+stderr) {
			t.Errorf("%s: status %d, want %q in\n%s%s", step.args, status, step.want, stdout, stderr)
		}
	}
}

func TestStreamCommands(t *testing.T) {
	runSteps(t, startServer(t), step{"stream ls", "shoal: no server stores streams; start one with shoal -js"})
	runSteps(t, startServer(t, "-sd", t.TempDir()), []step{
		{"stream ls", "There are no streams"},
		{"stream ls --json", `^\[\]\n$`},
		{"stream ls --domain far", `shoal: --domain: no server`},
		{"stream add A a.* b --max_age 7d --max_msgs 10", `Stream A stores a\.\*, b\n`},
		{"stream add A", "shoal: that name exists .* shoal stream edit"},
		{"stream add B b", `shoal: subjects overlap .* \(error 10065\)`},
		{"stream add a.b", "shoal: .*leave out spaces, dots"},
		{"stream pub a.1 one -H Nats-Msg-Id:1", "1 message stored in A, up to #1"},
		{"stream pub a.1 one -H Nats-Msg-Id:1", "already, as #1"},
		{"stream pub b --count 3", "3 messages stored in A, up to #4"},
		{"stream pub c x", "shoal: no stream stores c"},
		{"stream list", `\nA +4 +\d+ B +0 +\w+ ago +a\.\*, b\n`},
		{"stream edit A", "shoal: no change"},
		{"stream edit A --replicas 6", "shoal: .*--replicas"},
		{"stream step-down A", "shoal: stream A has only one replica"},
		{"stream edit A --max_msgs none --max_bytes 1MB", "changed"},
		{"stream info A", `stores +a\.\*, b\n.*max_age +7d\nmax_bytes +1.0 MiB\nduplicate_window +2m\n.*last message +#4`},
		{"stream edit A --max_age 110s", "changed"},
		{"stream info B", `shoal: there is no stream "B"`},
		{"stream subjects A", `a\.1 +1\nb +3\n`},
		{"stream get A 1", `#1  a\.1  \(3 bytes[^\n]*\n +Nats-Msg-Id: 1\n\n +one\n$`},
		{"stream get A a.* --raw", "^one\n$"},
		{"stream get A", "#4  b"},
		{"stream rmm A 3", "shoal: this would delete message #3 with the subject b; add --force"},
		{"stream rmm A 3 -f", "deleted"},
		{"stream view A b", "^[^#]*#2[^#]*#4[^#]*$"},
		{"stream view A --from 3 --follow --count 1", "^[^#]*#4[^#]*$"},
		{"stream purge A", "shoal: this would delete all messages of A;"},
		{"stream purge A b --keep 1 -f", "Deleted"},
		{"stream view A --raw", "^one\nfrom stdin\n$"},
		{"stream rm A", "shoal: this would delete stream A with 2 messages"},
		{"stream rm A --force", "deleted"},
		{"stream add Q --retention workqueue --storage memory --max_msgs 2 --discard new", "stores Q"},
		{"stream pub Q x --count 3", "shoal: maximum messages exceeded"},
		{"stream view Q --raw", "^x\nx\n$"},
	}...)
}

func TestConsumerCommands(t *testing.T) {
	runSteps(t, startServer(t, "-sd", t.TempDir()), []step{
		{"stream add A a b c", "stores"},
		{"stream pub a one", "stored"},
		{"stream pub b two --count 3", "stored"},
		{"consumer ls", "There are no consumers"},
		{"consumer add B all", `shoal: there is no stream "B"`},
		{"consumer add A all", "has 4 messages"},
		{"consumer add A all --from new", "shoal: that name exists .* shoal consumer edit"},
		{"consumer add A late --from 3", "has 2 messages"},
		{"consumer add A some --from 1h --filter a --filter c", "has 1 message "},
		{"consumer next A all --count 2 --raw --wait 20s", "^one\ntwo\n$"},
		{"consumer next A all --no_ack --wait 20s", `#3  b  \(3 bytes, 1 pending`},
		{"consumer edit A all --max_deliver 5", "changed"},
		{"consumer info A all", `max_deliver +5\n.*delivered up to +#3\nacknowledged up to +#2\n`},
		{"consumer pause A late 1h", "paused until"},
		{"consumer ls", `\nA +all +1 +1 +0 .*\nA +late +2 +0 +0 +- \(paused`},
		{"consumer next A late --wait 10ms", "shoal: no message within 10ms"},
		{"consumer resume A late", "resumed"},
		{"consumer next A late --wait 20s", "#3"},
		{"consumer rm A all", "shoal: this would delete consumer all, which has 2 messages left"},
		{"consumer rm A all -f", "deleted"},
		{"consumer info A all", `shoal: there is no consumer "all"`},
	}...)
}

func TestKVCommands(t *testing.T) {
	runSteps(t, startServer(t, "-sd", t.TempDir()), []step{
		{"kv get b k", `shoal: there is no bucket "b", see shoal kv ls`},
		{"kv add b --history 5 --ttl 1h", "ready"},
		{"kv add b", "shoal: bucket b exists with other settings"},
		{"kv ls", `\nb +0 B +file +1h +never\n`},
		{"kv ls b", "^$"},
		{"kv put b k one --create", "revision 1"},
		{"kv put b k two --create", "shoal: k has a value already"},
		{"kv put b k two --revision 7", "shoal: k is not at revision 7"},
		{"kv put b k --revision 1", "revision 2"},
		{"kv put b a:b x", `shoal: "a:b" is not a key`},
		{"kv get b k", "^from stdin$"},
		{"kv ls b", "^k\n$"},
		{"kv watch b --count 1", "#2  k .*from stdin"},
		{"kv del b k", "deleted"},
		{"kv get b k", `shoal: there is no "k" in bucket b`},
		{"kv history b k", "#1.*one.*#2.*#3.*deleted"},
		{"kv del b k --purge", "deleted"},
		{"kv history b k", "^[^#]*#4[^#]*$"},
		{"kv rm b", "shoal: this would delete bucket b"},
		{"kv rm b -f", "deleted"},
		{"kv rm b -f", "shoal: there is no bucket"},
	}...)
}

func TestObjectCommands(t *testing.T) {
	s := startServer(t, "-sd", t.TempDir())
	t.Chdir(t.TempDir())
	content := make([]byte, 3<<20+1) // more than the first window of flow control
	rand.Read(content)
	if err := os.WriteFile("big", content, 0o600); err != nil {
		t.Fatal(err)
	}
	runSteps(t, s, []step{
		{"object add b", "ready"},
		{"object ls b", "There are no objects"},
		{"object put b missing", "shoal: cannot read missing"},
		{"object put b ./big", "^big stored, 3.0 MiB"},
		{"object put b -", "shoal: standard input needs a NAME"},
		{"object put b - ../note", "stored"},
		{"object ls b", `note +10 B .*\nbig +3.0 MiB`},
		{"object get b big", "shoal: this would delete the present file big"},
		{"object get b big copy", "copy written"},
		{"object get b ../note", "^note written"},
		{"object get b ../note -", "^from stdin$"},
		{"object del b big", "deleted"},
		{"object get b big other", `shoal: there is no "big"`},
		{"stream purge OBJ_b $O.b.C.> -f", "Deleted"},
		{"object get b ../note lost --timeout 300ms", "shoal: .*300ms"},
		{"object add small --max_bytes 3MB", "ready"},
		{"object put small - big", "stored"},
		{"object put small big", "shoal: (maximum bytes exceeded|the server refused)"},
		{"object get small big -", "^from stdin$"},
		{"object rm b -f", "deleted"},
	}...)
	if files, _ := filepath.Glob("*"); strings.Join(files, " ") != "big copy note" || readFile(t, "copy") != string(content) {
		t.Errorf("the directory has %v, or the copy differs", files)
	}
}

func TestReplicaCommands(t *testing.T) {
	t.Parallel()
	a := startMember(t, "a", nil, "-sd", t.TempDir())
	startMember(t, "b", []*server{a}, "-sd", t.TempDir())
	for _, step := range []step{
		{"stream add A --replicas 2", "Stream A stores"},
		{"stream add B --tag gpu", `gpu.*error 10005`},
		{"stream step-down A b", "stepped down"},
		{"stream step-down A c", `error 10005`},
		{"stream info A", `replicas +2\nleader +[ab]\nfollowers +[ab]\n`},
		{"stream ls", `REPLICAS +LEADER +STORES\nA .* 2 +[ab] +A\n`},
	} {
		eventually(t, step.args+" prints "+step.want, func() bool {
			_, stdout, stderr := runCommand("", append(strings.Fields(step.args), "-s", a.url())...)
			return regexp.MustCompile(step.want).MatchString(stdout + stderr)
		})
	}
	eventually(t, "members shows the stream", func() bool {
		return regexp.MustCompile(`(?s)LEADS +STORES\n.* 1 +1 \(0 B\)\n`).MatchString(a.admin("members"))
	})
}
