//go:build linux

package main

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// newSystem unpacks an empty Debian, with the packages /first.FORMAT and /next.FORMAT, and returns its directory.
func newSystem(t *testing.T, format string) string {
	root, suffix := t.TempDir(), "-linux-ARCH."+format
	expect(t, shell(root, `tar -xf "$1" --numeric-owner; cp "$2" first.$4; cp "$3" next.$4`, prepared(t, "system.tar"),
		artifact(t, suffix), prepared(t, "next/dist/shoal-"+nextVersion+suffix), format))
	return root
}

// boot starts the systemd in root, on the network of the test. It returns a function that makes commands for it.
func boot(t *testing.T, root string) func(script string) *exec.Cmd {
	nspawn := start(t, exec.Command("unshare", "--mount", "sh", "-ec", `mount -t tmpfs tmpfs /run; exec "$@"`, "sh",
		"systemd-nspawn", "--boot", "--register=no", "--keep-unit", "--link-journal=no", "--console=read-only", "-M", "debian", "-D", root))
	nspawn.await("Multi-User System")
	children, err := os.ReadFile(fmt.Sprintf("/proc/%d/task/%[1]d/children", nspawn.Process.Pid))
	must(t, err)
	return func(script string) *exec.Cmd {
		return exec.Command("nsenter", "--all", "--root", "--wd", "--target", strings.TrimSpace(string(children)),
			"/usr/bin/env", "-i", "PATH=/usr/sbin:/usr/bin", "sh", "-ec", script)
	}
}

const (
	listOwners = "stat -c '%U:%G %a' /etc/shoal/shoal.conf /var/lib/shoal /usr/bin/shoal"
	wantOwners = "root:shoal 640\nshoal:shoal 700\nroot:root 755\n"
	isRemoved  = `test -z "$(find /usr /etc/systemd -name '*shoal*')"`
)

func TestDeb(t *testing.T) {
	in := boot(t, newSystem(t, "deb"))
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(expect(t, in("journalctl -u shoal -o cat")))
		}
	})

	// Another server has the port.
	other, err := net.Listen("tcp", "127.0.0.1:4222")
	must(t, err)
	defer other.Close()
	t.Log(expect(t, in("dpkg -i first.deb; ! systemctl is-enabled shoal"), "shoal did not start", "4222"))
	other.Close()
	expect(t, in("dpkg -P shoal; userdel shoal; rm -rf /var/lib/shoal"))

	t.Log(expect(t, in("apt-get install ./first.deb; runuser -u nobody shoal pub greetings hello"), "http://localhost:8222/", "published"))
	expect(t, in(listOwners), wantOwners)
	expect(t, in("stat -c %U /proc/$(systemctl show -P MainPID shoal)"), "shoal")
	expect(t, in("systemctl is-enabled shoal; shoal health; shoal members; shoal kv add b; shoal kv put b key kept"), firstVersion)

	// This client does not reconnect.
	client, err := net.Dial("tcp", "127.0.0.1:4222")
	must(t, err)
	defer client.Close()
	must(t, client.SetDeadline(time.Now().Add(5*time.Minute)))
	lines := bufio.NewScanner(client)
	exchange := func(send, want string) {
		t.Helper()
		io.WriteString(client, send)
		for lines.Scan() {
			if lines.Text() == want {
				return
			}
		}
		t.Fatalf("the client got no %q: %v", want, lines.Err())
	}
	exchange("CONNECT {}\r\nSUB a 1\r\nPING\r\n", "PONG")

	expect(t, in("echo 'mistake {' >>/etc/shoal/shoal.conf; dpkg -i next.deb; shoal members"), "previous version of shoal keeps running", " "+firstVersion+" ")
	t.Log(expect(t, in("sed -i 's/^mistake/# &/' /etc/shoal/shoal.conf; dpkg -i next.deb; shoal members"), "shoal is upgraded", " "+nextVersion+" "))
	expect(t, in("systemctl is-active shoal; systemctl show -p NRestarts shoal; shoal kv get b key; grep mistake /etc/shoal/shoal.conf"), "NRestarts=0", "kept")
	exchange("PUB a 2\r\nhi\r\n", "hi")
	client.Close()

	expect(t, in("dpkg -r shoal; test -e /etc/shoal/shoal.conf; ! pidof shoal"))
	expect(t, in("journalctl -u shoal -o cat"), "Dashboard: http://localhost:8222/", "lame duck mode")
	expect(t, in("dpkg -i next.deb; systemctl start shoal; shoal kv get b key"), "kept")
	expect(t, in("dpkg -P shoal; test ! -e /etc/shoal; "+isRemoved), "remain in /var/lib/shoal")
}

func TestDebWithoutSystemd(t *testing.T) {
	root := newSystem(t, "deb")
	expect(t, exec.Command("chroot", root, "dpkg", "-i", "first.deb"), "shoal -a 127.0.0.1 -js &", "http://localhost:8222/")
	start(t, exec.Command("chroot", root, "shoal", "-a", "127.0.0.1", "-js")).await("Dashboard: http://localhost:8222/")
	expect(t, exec.Command("chroot", root, "shoal", "pub", "greetings", "hello"), "published")
}

// TestRPM uses Debian too, so rpm cannot check the dependencies.
func TestRPM(t *testing.T) {
	root := newSystem(t, "rpm")
	rpm := func(args ...string) *exec.Cmd {
		return exec.Command("rpm", append([]string{"--root", root, "--nodeps"}, args...)...)
	}
	in := func(script string) *exec.Cmd { return exec.Command("chroot", root, "sh", "-ec", script) }
	expect(t, rpm("-i", filepath.Join(root, "first.rpm")), "http://localhost:8222/")
	expect(t, rpm("-V", "shoal"))
	expect(t, in(listOwners+"; echo '# mine' >>/etc/shoal/shoal.conf"), wantOwners)
	expect(t, rpm("-U", filepath.Join(root, "next.rpm")))
	expect(t, in("shoal -v; grep mine /etc/shoal/shoal.conf; systemctl is-enabled shoal"), nextVersion+"\n")
	expect(t, rpm("-e", "shoal"))
	expect(t, in(isRemoved))
}
