package pages

// where selects commands by their page, or "" for all pages, and by their start or by "## " and their chapter.
type where struct{ page, start string }

// notRun lists the commands that TestPages does not run. TestFlags checks their flags.
var notRun = []struct {
	where
	reason string
}{
	{where{"service.md", "## Runbooks"}, "TestRunbooks in compat/deploy runs it, with a simulated systemd"},
	{where{"security.md", "## A hardened server"}, "TestHardenedServer in compat/deploy runs it"},
	{where{"install.md", "apt install"}, "needs a release, which takes minutes to build; scripts/test-release installs its package"},
	{where{"install.md", "tar "}, "needs a release, which takes minutes to build"},
	{where{"", "systemctl "}, "needs systemd"},
	{where{"", "docker "}, "needs Docker"},
	{where{"", "kubectl "}, "needs Kubernetes"},
	{where{"", "scripts/chaos"}, "compiles a program, and most scenarios take minutes; compat/internal/chaos runs short ones"},
	{where{"", "scripts/powercut"}, "takes minutes; compat/powercut runs a short round"},
	{where{"", "scripts/rolling-upgrade"}, "takes minutes; scripts/test-cluster runs it with less load"},
	{where{"", "go test "}, "repeats tests of scripts/test at length, or measures"},
	{where{"", "go run -C compat ./bench"}, "is a benchmark that takes minutes"},
}

// rule supplies what a page says in words or leaves to the reader. The first rule that matches a command applies.
type rule struct {
	where
	stop   string   // first press ctrl-C on these machines, once
	before []string // then run these commands, once
	fill   []string // pairs of a placeholder and its value
	input  string
	status int
	silent bool // the command stays in the background without saying that it is ready
	repeat bool // the command shows a state that takes a moment to settle

	anyFigure bool   // single digits in the output may differ too
	sample    string // the start of a random value in the output, before an ellipsis
	unstable  string // a pattern for the shown lines that depend on the machine
}

const (
	token      = "$(ssh a shoal invite --token)"
	withOrders = "b$ shoal stream add ORDERS 'orders.>'; shoal stream pub orders.new hello; shoal consumer add ORDERS worker; shoal kv add settings"
)

var rules = []rule{
	{where: where{"README.md", "shoal --cluster_pass_file"}, stop: "a", before: []string{"$ scripts/cluster down"}},
	{where: where{"README.md", "shoal invite"}, sample: "eyJhZGRycyI6"},
	{where: where{"", "SHOAL_INVITE=shoal1-"}, fill: []string{"shoal1-eyJhZGRycyI6…", token, "shoal1-…", token}},
	{where: where{"README.md", "shoal members"}, repeat: true, anyFigure: true},

	{where: where{"cluster.md", "shoal --cluster_pass_file cluster.pass --join"}, stop: "b",
		before: []string{"$ cp -p cluster.pass /home/b; cp -p cluster.pass /home/c"}},
	{where: where{"cluster.md", "shoal -p 4222 --cluster"}, stop: "abc", before: []string{"b$ shoal --cluster 0.0.0.0", "c$ shoal --join b"}},
	{where: where{"cluster.md", "SHOAL_INVITE=$("}, stop: "abc", before: []string{"$ shoal --cluster_pass_file cluster.pass"}},
	{where: where{"cluster.md", "ssh a shoal invite"}, stop: "b"},
	{where: where{"cluster.md", "shoal --invite FILE"}, stop: "b", before: []string{"b$ ssh a shoal invite >FILE"}},
	{where: where{"cluster.md", "shoal passwd  "}, fill: []string{"shoal passwd", "script -qec 'shoal passwd' /dev/null"}, // a terminal
		input: "correct horse battery staple\ncorrect horse battery staple\n"},
	{where: where{"cluster.md", "pass show"}, fill: []string{"pass show nats", "echo correct horse battery staple"}},
	{where: where{"cluster.md", "shoal members --node"}, stop: "ab",
		before: []string{"$ mkdir -p /run/shoal /etc/shoal; shoal --cluster_pass_file cluster.pass --admin_socket /run/shoal/admin.sock"}},
	{where: where{"cluster.md", "shoal --cluster nats://0.0.0.0:6222 --join a"}, stop: "a"},
	{where: where{"cluster.md", "shoal keys rotate"}, before: []string{"b$ cp -p /etc/shoal/gossip.key .; shoal --join a --gossip_key gossip.key"},
		fill: []string{"shoal keys rotate", "script -qec 'shoal keys rotate' /dev/null"}, input: "y\n"},
	{where: where{"cluster.md", "shoal keys install"}, before: []string{"$ shoal keys list | grep -oE '[0-9a-f]{16}' >old"}, sample: "3f1c"},
	{where: where{"cluster.md", "shoal keys "},
		fill: []string{"3f1c", "$(shoal keys list | grep -oE '[0-9a-f]{16}' | grep -vf old | cut -c-4)", "8a02", "$(cut -c-4 old)"}},
	{where: where{"cluster.md", "shoal members --drift"}, stop: "ab", repeat: true, before: []string{
		"a$ shoal -n a --cluster_pass_file cluster.pass",
		"b$ shoal -n b --cluster_pass_file cluster.pass --join a --max_payload 2MB",
		"c$ shoal -n c --cluster_pass_file cluster.pass --join a"}},

	{where: where{"commands.md", "bin/shoal bench"}, anyFigure: true, unstable: ` < |The rate was kept`},
	{where: where{"configuration.md", "shoal -c shoal.conf"}, status: 1,
		before: []string{`$ printf '\n\nmax_paylod: 1MB\n\n\n\n\n\nmqtt { port: 1883 }\n' >shoal.conf`}},

	{where: where{"install.md", "shoal pub"}, before: []string{"$ shoal"}},
	{where: where{"", "curl -N"}, silent: true},

	{where: where{"migration.md", "shoal stream import"}, before: []string{"b$ nats-server -js", withOrders}, input: "\n"},
	{where: where{"migration.md", "shoal stream restore"}, before: []string{"$ shoal stream rm --force ORDERS"}},

	{where: where{"monitoring.md", "nats trace"}, stop: "a", repeat: true, anyFigure: true, before: []string{
		"a$ shoal -n one --cluster_name C --cluster nats://u:secret@0.0.0.0",
		"b$ shoal -n two --cluster_name C --cluster nats://u:secret@0.0.0.0 --join a",
		"a$ nats sub 'orders.>' --queue billing --connection-name billing & true",
		"b$ nats sub 'orders.*' --connection-name shop & true"}},

	{where: where{"service.md", "useradd"}, before: []string{"$ scripts/build; sed -i /^shoal:/d /etc/{passwd,shadow,group,gshadow}"}},
	{where: where{"streams.md", "shoal stream add"}, before: []string{"$ shoal -js", "$ head -c 1000000 /dev/urandom >video.mp4"}},
	{where: where{"streams-cluster.md", "shoal stream add"}, repeat: true, before: []string{
		"a$ shoal -sd data --cluster nats://u:secret@0.0.0.0",
		"b$ shoal -sd data --cluster nats://u:secret@0.0.0.0 --join a",
		"c$ shoal -sd data --cluster nats://u:secret@0.0.0.0 --join a"}},

	{where: where{"switching.md", "shoal migrate --check nats.conf"}, status: 2, before: []string{"$ cp compat/pages/testdata/nats.conf ."}},
	{where: where{"switching.md", ""}, status: 2, repeat: true, before: []string{
		"b$ ADMIN_PASSWORD=secret nats-server -js -c /home/you/shoal/nats.conf", withOrders,
		`c$ echo 'leafnodes { remotes: [{url: "nats://old"}] }' >leaf.conf; nats-server -n factory -c leaf.conf`}},

	{where: where{"websocket.md", "shoal --tlscert"}, before: []string{
		"$ openssl req -x509 -newkey ed25519 -nodes -subj /CN=a -keyout server-key.pem -out server.pem"}},
}
