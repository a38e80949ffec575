//go:build linux

package main

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/validate"
	"go.yaml.in/yaml/v3"
)

// The variants of the image.
const plain, withBusybox = "", "-busybox"

// container is an unpacked image.
type container struct {
	v1.Config
	t    *testing.T
	root string
}

func newContainer(t *testing.T, variant string) *container {
	t.Helper()
	image, err := tarball.ImageFromPath(artifact(t, variant+"-image-ARCH.tar"), nil)
	must(t, err)
	config, err := image.ConfigFile()
	must(t, err)
	c := &container{config.Config, t, t.TempDir()}
	must(t, os.Chmod(c.root, 0o755))
	layers, err := image.Layers()
	must(t, err)
	for _, layer := range layers {
		content, err := layer.Uncompressed()
		must(t, err)
		defer content.Close()
		tar := shell(c.root, "tar -x --numeric-owner")
		tar.Stdin = content
		expect(t, tar)
	}
	// A container engine adds these.
	c.write("/etc/hosts", "127.0.0.1 localhost\n::1 localhost\n")
	c.write("/dev/null", "")
	must(t, os.Mkdir(c.root+"/proc", 0o755))
	return c
}

func (c *container) write(name, text string) {
	must(c.t, os.MkdirAll(filepath.Dir(c.root+name), 0o755))
	must(c.t, os.WriteFile(c.root+name, []byte(text), 0o644))
}

// exec is like "docker exec".
func (c *container) exec(args ...string) *exec.Cmd {
	chroot, err := exec.LookPath("chroot")
	must(c.t, err)
	cmd := shell(c.root, `mount -t proc proc proc; mount --bind /dev/null dev/null; exec env -i "$@"`,
		slices.Concat(c.Env, []string{chroot, "--userspec=" + c.User, "--groups=", "."}, args)...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS}
	return cmd
}

// run is like "docker run", and waits until the server is healthy.
func (c *container) run(command ...string) *process {
	c.t.Helper()
	if command == nil {
		command = c.Cmd
	}
	p := start(c.t, c.exec(slices.Concat(c.Entrypoint, command)...))
	p.await("Server is ready")
	eventually(c.t, "shoal health passes", func() bool { return c.exec("shoal", "health").Run() == nil })
	return p
}

// get returns a monitoring page.
func get(t *testing.T, page string) string {
	t.Helper()
	response, err := http.Get("http://10.203.0.1:8222" + page) // as from outside; scripts/isolated adds this address
	must(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s, %v: %s", page, response.Status, err, body)
	}
	return string(body)
}

func TestDockerfileMatches(t *testing.T) {
	c := imageConfig()
	keys := func(m map[string]struct{}) string { return strings.Join(slices.Sorted(maps.Keys(m)), " ") }
	list := func(args []string) string { text, _ := json.Marshal(args); return string(text) }
	expect(t, exec.Command("cat", "../../deploy/docker/Dockerfile"), "USER "+c.User+"\n", "ENV "+strings.Join(c.Env, " ")+"\n",
		"VOLUME "+keys(c.Volumes)+"\n", "EXPOSE "+keys(c.ExposedPorts)+"\n", "ENTRYPOINT "+list(c.Entrypoint), "CMD "+list(c.Cmd))
}

func TestImages(t *testing.T) {
	for variant, limit := range map[string]int64{plain: 25e6, withBusybox: 30e6} {
		t.Run("shoal"+variant, func(t *testing.T) {
			file := artifact(t, variant+"-image-ARCH.tar")
			image, err := tarball.ImageFromPath(file, nil)
			must(t, err)
			must(t, validate.Image(image))
			for _, source := range []string{"oci-archive:" + file + ":", "docker-archive:" + file + ":shoal:"} {
				expect(t, exec.Command("skopeo", "--insecure-policy", "copy", source+firstVersion+variant, "dir:"+t.TempDir()))
			}
			c := newContainer(t, variant)
			info, err := os.Stat(file)
			must(t, err)
			if info.Size() >= limit {
				t.Errorf("the image file has %d bytes, the limit is %d", info.Size(), limit)
			}
			t.Log("bytes after unpacking:", expect(t, shell(c.root, "du -sb")))

			server := c.run()
			expect(t, exec.Command("cat", fmt.Sprintf("/proc/%d/status", server.Process.Pid)), "Uid:\t65532")
			get(t, "/healthz")
			expect(t, c.exec("shoal", "pub", "a", "b"), "published")
			expect(t, c.exec("shoal", "invite"), "SHOAL_INVITE=")
			expect(t, c.exec("nats-server", "--version"), "nats-server: v2.")
		})
	}
}

// TestCompose runs services as compose files for nats-server define them. Their streams must be in the volume.
func TestCompose(t *testing.T) {
	var own struct {
		Services map[string]struct {
			Command     []string
			Healthcheck struct{ Test []string }
		}
	}
	text, err := os.ReadFile("../../deploy/docker/compose.yaml")
	must(t, err)
	must(t, yaml.Unmarshal(text, &own))

	const healthz = " http://localhost:8222/healthz"
	words, sh := strings.Fields, func(script string) []string { return []string{"/bin/sh", "-c", script} }
	for _, tt := range []struct {
		name, variant, user, config, volume string
		command, check                      []string
	}{
		{name: "compose.yaml", volume: "/data", command: own.Services["shoal"].Command, check: own.Services["shoal"].Healthcheck.Test[1:]},
		{name: "one flag", volume: "/data", command: words("-js"), check: words("/nats-server health")},
		{name: "another user", user: "1000:1000", volume: "/data", command: words("-js"), check: words("shoal health")},
		{name: "default file", config: "/nats-server.conf", volume: "/data/jetstream", check: words("shoal health")},
		{name: "default file of alpine", variant: withBusybox, config: "/etc/nats/nats-server.conf", volume: "/data/jetstream",
			check: words("wget -q -T 5 -O /dev/null" + healthz)},
		{name: "flags", variant: withBusybox, volume: "/data", command: words("-js -m 8222"),
			check: words("wget --no-verbose --tries=1 --timeout=5 --spider" + healthz)},
		{name: "program name", variant: withBusybox, volume: "/var/lib/nats",
			command: words("nats-server --jetstream --store_dir=/var/lib/nats --http_port 8222 -m 8222"),
			check:   sh("wget -qO-" + healthz + " | grep -q ok || exit 1")},
		{name: "shell", variant: withBusybox, volume: "/data/js",
			command: sh("mkdir -p /data/js && echo 'http: 8222' >/tmp/n.conf && exec nats-server -c /tmp/n.conf -js -sd /data/js -n $(hostname)"),
			check:   words("nc localhost 4222 -e true")},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := newContainer(t, tt.variant)
			if tt.user != "" {
				c.User = tt.user
			}
			if tt.config != "" {
				c.write(tt.config, fmt.Sprintf("monitor_port: 8222\njetstream { store_dir: %q }\n", tt.volume))
			}
			server := c.run(tt.command...)
			expect(t, c.exec(tt.check...))
			expect(t, c.exec("shoal", "kv", "add", "b"))
			expect(t, c.exec("shoal", "kv", "put", "b", "key", "kept"))
			must(t, server.Process.Signal(syscall.SIGTERM))
			server.awaitExit()
			if c.exec(tt.check...).Run() == nil {
				t.Error("the health check passes without a server")
			}
			expect(t, exec.Command("test", "-d", c.root+tt.volume+"/streams"))
			c.run(tt.command...)
			expect(t, c.exec("shoal", "kv", "get", "b", "key"), "kept")
		})
	}
}

// TestComposeCluster starts a cluster with the usual flags, in which the routes have a password that no server checks.
func TestComposeCluster(t *testing.T) {
	var c *container
	for i := range 3 {
		c = newContainer(t, plain)
		c.run(strings.Fields(fmt.Sprintf("-p 422%d --cluster_name NATS --cluster nats://0.0.0.0:622%[1]d --routes=nats://a:b@localhost:6220", i))...)
	}
	eventually(t, "the last server has two peers", func() bool { return c.exec("shoal", "health", "--min-peers", "2").Run() == nil })
}

// TestVolumeOfRoot checks the error for a volume that nats-server has used.
func TestVolumeOfRoot(t *testing.T) {
	c := newContainer(t, plain)
	expect(t, shell(c.root, "chown 0:0 data; chmod 0755 data"))
	start(t, c.exec("nats-server", "-js")).await("user 65532 can write")
}

// TestHelmChart does to the server what Kubernetes does with the official NATS chart.
func TestHelmChart(t *testing.T) {
	const config = `{
  "http_port": 8222,%s
  "lame_duck_duration": "30s",
  "lame_duck_grace_period": "10s",
  "pid_file": "/var/run/nats/nats.pid",
  "port": 4222,
  "server_name": $SERVER_NAME
}`
	const streams = `"jetstream": {"max_file_store": 10Gi, "max_memory_store": 0, "store_dir": "/data"},`
	for _, tt := range []struct{ name, variant, more string }{{"plain", plain, ""}, {"busybox", withBusybox, ""}, {"streams", withBusybox, streams}} {
		t.Run(tt.name, func(t *testing.T) {
			c := newContainer(t, tt.variant)
			c.Env = append(c.Env, "POD_NAME=nats-0", "SERVER_NAME=nats-0")
			// An emptyDir, and a volume with fsGroup.
			expect(t, shell(c.root, "chown 0:0 run/nats; chmod 0777 run/nats; chown 0:65532 data; chmod 2775 data"))
			c.write("/etc/nats-config/nats.conf", fmt.Sprintf(config, tt.more))
			server := c.run("--config", "/etc/nats-config/nats.conf")
			for _, probe := range []string{"", "?js-server-only=true", "?js-enabled-only=true"} {
				get(t, "/healthz"+probe)
			}

			// The reloader signals the process in the pid file, which must stay the container's process.
			c.write("/etc/nats-config/nats.conf", fmt.Sprintf(config, tt.more+`"max_payload": 1234567,`))
			eventually(t, "the pid file is written", func() bool { return shell(c.root, "kill -HUP $(cat run/nats/nats.pid)").Run() == nil })
			eventually(t, "the file is reloaded", func() bool { return strings.Contains(get(t, "/varz"), "1234567") })

			start(t, c.exec("shoal", "sub", "a")).await("Subscribed")
			expect(t, c.exec("nats-server", "-sl=ldm=/var/run/nats/nats.pid"))
			must(t, server.Process.Signal(syscall.SIGTERM))
			server.await("lame duck mode will stop the server")
			get(t, "/healthz?js-enabled-only=true")
			server.awaitExit()
		})
	}
}
