package lab

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/nats-io/nats.go"

	"shoal/compat/internal/broker"
)

const (
	clientPort  = "4222"
	clusterPort = "6222"
	monitorPort = "8222"
)

// Node is a host on the network that runs one server.
type Node struct {
	Name string
	// IP is the node's address on the lab network.
	IP string

	kind      broker.Kind
	flags     []string
	config    string
	right     bool // on the right bridge
	namespace *Namespace
	cable     *cable
	server    *broker.Server

	mutex   sync.Mutex
	oldLogs strings.Builder // logs of servers that have ended
}

// Addr returns the address that the node advertises to clients.
func (n *Node) Addr() string { return n.IP + ":" + clientPort }

// Launch starts the server and does not wait for it.
func (n *Node) Launch() (err error) {
	if _, err := n.kind.Binary(); err != nil {
		return err
	}
	var server *broker.Server
	n.namespace.Do(func() { server, err = broker.Launch(n.kind, n.config, n.flags...) })
	if err != nil {
		return err
	}
	n.mutex.Lock()
	defer n.mutex.Unlock()
	n.server = server
	return nil
}

// Start starts the server and returns when it accepts clients.
func (n *Node) Start() error {
	if err := n.Launch(); err != nil {
		return err
	}
	return n.server.WaitReady()
}

// WaitReady waits until a server that was launched accepts clients.
func (n *Node) WaitReady() error { return n.server.WaitReady() }

// IsStarted reports whether the server was launched and has not been ended by the caller.
func (n *Node) IsStarted() bool { return n.server != nil }

// HasCrashed reports whether the server has exited by itself.
func (n *Node) HasCrashed() bool { return n.IsStarted() && !n.server.Alive() }

// Signal sends a signal to the server and does not wait.
func (n *Node) Signal(s os.Signal) error { return n.server.Signal(s) }

// Kill ends the server as a crash would.
func (n *Node) Kill() error { return n.detach().Kill() }

// Freeze suspends the process and leaves its sockets open, like a machine that hangs.
func (n *Node) Freeze() error { return n.server.Signal(syscall.SIGSTOP) }

// Thaw resumes a frozen process.
func (n *Node) Thaw() error { return n.server.Signal(syscall.SIGCONT) }

// Terminate starts a graceful shutdown and does not wait for it.
func (n *Node) Terminate() error { return n.server.Signal(syscall.SIGTERM) }

// AwaitExit waits until the server has exited.
func (n *Node) AwaitExit() error { return n.detach().WaitStopped(20 * time.Second) }

// Break applies a fault to the node's cable. The zero Fault repairs the cable.
func (n *Node) Break(f Fault) { n.cable.set(f) }

// detach removes the server from the node, keeps its log and returns the server.
func (n *Node) detach() *broker.Server {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	server := n.server
	n.server = nil
	fmt.Fprintf(&n.oldLogs, "%s\n(ended)\n", server.Log())
	return server
}

func (n *Node) close() {
	if n.server != nil {
		_ = n.Kill()
	}
	if n.cable != nil {
		n.cable.close()
	}
	n.namespace.Close()
}

// Log returns the output of the node, including earlier runs.
func (n *Node) Log() string {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	if n.server == nil {
		return n.oldLogs.String()
	}
	return n.oldLogs.String() + n.server.Log()
}

// Connect connects a client that stays with this node.
func (n *Node) Connect(options ...nats.Option) (*nats.Conn, error) {
	all := []nats.Option{
		nats.SetCustomDialer(n.namespace), nats.NoReconnect(), nats.IgnoreDiscoveredServers(),
		nats.Timeout(10 * time.Second), nats.PingInterval(time.Hour), nats.Name("no-balance"),
		nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}), // errors show up as lost messages
	}
	nc, err := nats.Connect("nats://127.0.0.1:"+clientPort, append(all, options...)...)
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", n.Name, err)
	}
	return nc, nil
}

// Peers returns the names of the peers in /routez, except peers marked as not yet synchronized.
func (n *Node) Peers() (map[string]bool, error) {
	var answer struct {
		Routes []struct {
			Name         string `json:"remote_name"`
			Synchronized *bool  `json:"synchronized"`
		} `json:"routes"`
	}
	if err := n.Get("/routez", &answer); err != nil {
		return nil, err
	}
	peers := map[string]bool{}
	for _, r := range answer.Routes {
		if r.Synchronized == nil || *r.Synchronized {
			peers[r.Name] = true
		}
	}
	return peers, nil
}

// Get decodes a monitoring page. Any status other than 200 is an error.
func (n *Node) Get(path string, answer any) error {
	client := http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{
		DialContext: n.namespace.DialContext, DisableKeepAlives: true,
	}}
	response, err := client.Get("http://127.0.0.1:" + monitorPort + path)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(response.Body)
		return fmt.Errorf("%s of %s: %s: %.400s", path, n.Name, response.Status, strings.Join(strings.Fields(string(text)), " "))
	}
	return json.NewDecoder(response.Body).Decode(answer)
}

// CPU returns the CPU time that the process has used.
func (n *Node) CPU() (time.Duration, error) {
	stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", n.server.PID()))
	if err != nil {
		return 0, err
	}
	const user, system, ticks = 11, 12, 100 // field indexes after the process name; a tick is always 10 ms
	fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
	var total int
	for _, i := range []int{user, system} {
		one, err := strconv.Atoi(fields[i])
		if err != nil {
			return 0, err
		}
		total += one
	}
	return time.Duration(total) * time.Second / ticks, nil
}

// RSS is the resident memory of the process in bytes.
func (n *Node) RSS() (int, error) { return n.server.RSS() }

// Sent is how many bytes the node has sent to the network, headers included.
func (n *Node) Sent() (bytes int, err error) {
	n.namespace.Do(func() {
		var content []byte
		// /proc/thread-self shows this thread's namespace. /sys would show a different one.
		if content, err = os.ReadFile("/proc/thread-self/net/dev"); err != nil {
			return
		}
		for line := range strings.Lines(string(content)) {
			if rest, ok := strings.CutPrefix(strings.TrimSpace(line), "eth0:"); ok {
				const transmitted = 8
				bytes, err = strconv.Atoi(strings.Fields(rest)[transmitted])
			}
		}
	})
	return bytes, err
}
