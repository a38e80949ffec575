package deploy

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/coreos/go-systemd/v22/unit"

	"shoal/compat/internal/broker"
	"shoal/wire/wiretest"
)

// installPath is the path of the program in the systemd unit.
const installPath = "/usr/local/bin/shoal"

// password is both the user's password and the cluster password.
const password = "0123456789abcdef0123456789abcdef"

// service returns the settings of shoal.service by name. The last value of a repeated setting wins.
func service(t *testing.T) map[string]string {
	t.Helper()
	options, err := unit.DeserializeOptions(bytes.NewReader(read(t, "systemd", "shoal.service")))
	must(t, err)
	settings := map[string]string{}
	for _, o := range options {
		settings[o.Name] = o.Value
	}
	return settings
}

// site simulates a group of machines, so that tests can run the commands from the documentation. Each machine
// has a directory and a loopback address, which replace the paths and host names in commands and files.
type site struct {
	t        *testing.T
	service  map[string]string
	machines map[string]*machine
	hash     string // bcrypt hash of password
	key      string // fingerprint of the last installed gossip key
}

// machine is one simulated machine of a site.
type machine struct {
	*site
	name, dir string
	local     *strings.Replacer
	servers   map[string]*serverProcess // keyed by service name
}

// serverProcess is a running server.
type serverProcess struct {
	cmd         *exec.Cmd
	log         *wiretest.Log
	ended       <-chan struct{}
	awaitNotify func(want string) // waits for a notification to systemd
}

// newSite returns machines named shoal-1, shoal-2 and so on, with shoal installed and configured.
func newSite(t *testing.T, count int) *site {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("only Linux has so many addresses on its loopback interface")
	}
	s := &site{t: t, service: service(t), machines: map[string]*machine{}}
	var common []string
	for _, port := range []string{"4222", "6222", "8222"} {
		free, err := broker.FreePort()
		must(t, err)
		common = append(common, port, free)
	}
	common = append(common, "chown shoal:", "true", "chown root:shoal", "true", "-g shoal ", "") // the shoal user does not exist here
	for i := range 9 {
		// A quoted host name is a join address and needs the substituted cluster port.
		name := fmt.Sprintf("shoal-%d", i+1)
		common = append(common, `"`+name+`"`, `"`+address(i)+":"+common[3]+`"`, name, address(i))
	}
	binary, err := broker.Shoal.Binary()
	must(t, err)
	hash, err := exec.Command("sh", "-c", "echo "+password+" | "+binary+" passwd --cost 4").Output()
	must(t, err)
	s.hash = strings.TrimSpace(string(hash))
	key, err := exec.Command(binary, "keys", "generate").Output()
	must(t, err)
	for i := range count {
		m := &machine{site: s, name: fmt.Sprintf("shoal-%d", i+1), dir: t.TempDir(), servers: map[string]*serverProcess{}}
		own := []string{"0.0.0.0", address(i), "127.0.0.1", address(i), "%H", address(i)}
		for _, dir := range []string{"/etc", "/run", "/var/lib", "/usr/local/bin"} {
			must(t, os.MkdirAll(m.dir+dir, 0o700))
			for _, program := range []string{"/shoal", "/nats"} {
				own = append(own, dir+program, m.dir+dir+program)
			}
		}
		m.local = strings.NewReplacer(append(own, common...)...)
		must(t, os.Mkdir(m.dir+"/run/shoal", 0o700))
		must(t, os.Symlink(binary, m.dir+installPath))
		m.write("/var/lib/shoal/gossip.key", string(key))
		m.write("/var/lib/shoal/password", password)
		m.configure(string(read(t, "systemd", "shoal.conf")))
		s.machines[m.name] = m
	}
	return s
}

// address returns the loopback address of machine i. It depends on the process ID to avoid collisions.
func address(i int) string {
	return fmt.Sprintf("127.%d.%d.%d", 64+os.Getpid()/256%64, os.Getpid()%256, i+1)
}

// write writes a file on the machine, with paths and host names substituted.
func (m *machine) write(path, content string) {
	m.t.Helper()
	must(m.t, os.MkdirAll(m.dir+filepath.Dir(path), 0o700))
	must(m.t, os.WriteFile(m.dir+path, []byte(m.local.Replace(content)), 0o600))
}

// configure writes the server's config file and fills in the passwords. edits holds old and new strings, as
// for strings.NewReplacer.
func (m *machine) configure(file string, edits ...string) {
	m.t.Helper()
	edits = append(edits, "$2a$11$REPLACE-ME", m.hash, `password: ""`, `password: "`+password+`"`)
	m.write("/etc/shoal/shoal.conf", strings.NewReplacer(edits...).Replace(file))
}

var (
	systemctl   = regexp.MustCompile(`^systemctl (\w+)( --now)? (\S+)$`)
	installs    = regexp.MustCompile(`^All servers know ([0-9a-f]{16})`)
	fingerprint = regexp.MustCompile(`\b[0-9a-f]{16}\b`)
)

// run runs a command as the machine's administrator and returns its output.
func (m *machine) run(command string) string {
	m.t.Helper()
	if words := systemctl.FindStringSubmatch(command); words != nil {
		m.systemctl(words[1], words[3])
		return ""
	}
	out, err := m.try(command)
	if err != nil && !strings.Contains(out, " missing: ") { // shoal members fails with this text while machines are down
		m.t.Fatalf("%s# %s: %v\n%s", m.name, command, err, out)
	}
	if found := installs.FindStringSubmatch(out); found != nil {
		m.key = found[1]
	}
	return out
}

// try runs a command that may fail.
func (m *machine) try(command string) (string, error) {
	cmd := exec.Command("bash", "-c", fingerprint.ReplaceAllString(m.local.Replace(command), m.key))
	cmd.Dir = m.dir
	cmd.Env = append(os.Environ(), "PATH="+m.dir+"/usr/local/bin:"+os.Getenv("PATH"),
		"SHOAL_NODE="+m.dir+"/run/shoal/admin.sock", "SHOAL_USER=app", "SHOAL_PASS="+password)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// systemctl simulates systemd, except for the steps that need root.
func (m *machine) systemctl(action, service string) {
	m.t.Helper()
	switch action {
	case "start", "enable":
		m.start(service)
	case "stop", "disable":
		m.stop(service)
	case "restart":
		m.stop(service)
		m.start(service)
	case "reload":
		r := m.servers[service]
		if out, err := m.command("ExecReload", r.cmd.Process.Pid).CombinedOutput(); err != nil {
			m.t.Fatalf("ExecReload: %v, %s", err, out)
		}
	default:
		m.t.Fatalf("systemctl %s is not simulated", action)
	}
}

// command returns the named command of the unit, such as ExecStart.
func (m *machine) command(name string, pid int) *exec.Cmd {
	line := strings.NewReplacer("${MAINPID}", strconv.Itoa(pid), "$SHOAL_FLAGS", "").Replace(m.service[name])
	words := strings.Fields(m.local.Replace(strings.TrimPrefix(line, "-"))) // unlike systemd, the test wants it to succeed
	return exec.Command(words[0], words[1:]...)
}

func (m *machine) start(service string) {
	m.t.Helper()
	if service == "nats-server" {
		m.startNATSServer()
		return
	}
	socket := filepath.Join(m.t.TempDir(), "notify")
	conn, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket, Net: "unixgram"})
	must(m.t, err)
	m.t.Cleanup(func() { conn.Close() })
	r := &serverProcess{cmd: m.command("ExecStart", 0), awaitNotify: func(want string) {
		m.t.Helper()
		must(m.t, conn.SetReadDeadline(time.Now().Add(testTimeout)))
		buf := make([]byte, 4096)
		for {
			n, err := conn.Read(buf)
			if err != nil {
				m.t.Fatalf("systemd on %s did not receive %s: %v", m.name, want, err)
			}
			if slices.Contains(strings.Split(string(buf[:n]), "\n"), want) {
				return
			}
		}
	}}
	r.cmd.Env = append(os.Environ(), "NOTIFY_SOCKET="+socket)
	r.log, r.ended = startProcess(m.t, r.cmd)
	m.servers[service] = r
	r.awaitNotify("READY=1")
}

// startNATSServer starts a nats-server and polls its log, because it does not notify systemd.
func (m *machine) startNATSServer() {
	m.t.Helper()
	binary, err := broker.Oracle.Binary()
	must(m.t, err)
	r := &serverProcess{cmd: exec.Command(binary, "-c", m.dir+"/etc/nats/nats.conf")}
	r.log, r.ended = startProcess(m.t, r.cmd)
	m.servers["nats-server"] = r
	eventually(m.t, "nats-server is ready", func() bool { return strings.Contains(r.log.String(), "Server is ready") })
}

func (m *machine) stop(service string) {
	m.t.Helper()
	r := m.servers[service]
	if r == nil {
		m.t.Fatalf("%s does not run on %s", service, m.name)
	}
	if service == "nats-server" {
		must(m.t, r.cmd.Process.Signal(os.Interrupt))
	} else if out, err := m.command("ExecStop", r.cmd.Process.Pid).CombinedOutput(); err != nil {
		m.t.Fatalf("ExecStop: %v, %s", err, out)
	} else {
		r.awaitNotify("STOPPING=1")
	}
	awaitExit(m.t, r.cmd, r.ended)
	delete(m.servers, service)
}
