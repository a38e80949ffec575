package mesh

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"shoal/compat/internal/broker"
)

// stopTimeout limits the wait for a node to exit, which normally takes tens of milliseconds.
const stopTimeout = 20 * time.Second

// Node is a member of a mesh. It keeps its addresses across restarts, even if its Kind changes.
type Node struct {
	// Kind is the program that the next Start runs.
	Kind broker.Kind
	// Name is the server's name.
	Name string
	// Cluster is the configured cluster name, if any.
	Cluster string
	// Routes are the URLs in its --routes.
	Routes []string
	// Flags are extra flags for this node.
	Flags []string

	mesh              *Mesh
	port, clusterPort string

	server *broker.Server
	id     string

	mutex   sync.Mutex
	oldLogs strings.Builder // logs of earlier runs
}

// String returns the node's name and program.
func (n *Node) String() string { return n.Name + " (" + n.Kind.Name + ")" }

// Start starts the server and returns when it accepts clients.
func (n *Node) Start() error {
	if err := n.Launch(); err != nil {
		return err
	}
	return n.WaitReady()
}

// Launch starts a server and does not wait for it.
func (n *Node) Launch() error {
	o := n.mesh.options
	flags := []string{
		"-a", "127.0.0.1", "-p", n.port, "-m", "-1", "-n", n.Name, "-D",
		"-cluster", n.clusterURL(o.User, o.Password),
	}
	if n.Cluster != "" {
		flags = append(flags, "-cluster_name", n.Cluster)
	}
	if len(n.Routes) > 0 {
		flags = append(flags, "-routes", strings.Join(n.Routes, ","))
	}
	flags = append(append(flags, o.Flags...), n.Flags...)
	if n.Kind.Name == broker.Shoal.Name {
		flags = append(flags, o.ShoalFlags...)
	}
	config := o.SharedConfig
	if n.Kind.Name == broker.Oracle.Name {
		config += "\n" + o.Config
	}
	server, err := broker.Launch(n.Kind, config, flags...)
	if err != nil {
		return err
	}
	n.mutex.Lock()
	n.server = server
	n.mutex.Unlock()
	return nil
}

// WaitReady waits until a server that was launched accepts clients.
func (n *Node) WaitReady() error {
	if err := n.server.WaitReady(); err != nil {
		return err
	}
	var info struct {
		ID string `json:"server_id"`
	}
	if err := n.get("/varz", &info); err != nil {
		return err
	}
	n.id = info.ID
	return nil
}

// Running reports whether the server has been started and not stopped.
func (n *Node) Running() bool { return n.server != nil }

// PID returns the process ID of the running server.
func (n *Node) PID() int { return n.server.PID() }

// ID is the server_id of the server that was started last.
func (n *Node) ID() string { return n.id }

// Addr is the host:port for clients.
func (n *Node) Addr() string { return "127.0.0.1:" + n.port }

// URL is where clients connect.
func (n *Node) URL() string { return "nats://" + n.Addr() }

// ClusterAddr is the host:port for routes.
func (n *Node) ClusterAddr() string { return "127.0.0.1:" + n.clusterPort }

// RouteURL returns the URL of this node for the --routes of other nodes.
func (n *Node) RouteURL() string { return n.clusterURL(n.mesh.options.User, n.mesh.options.Password) }

func (n *Node) clusterURL(user, password string) string {
	if user == "" {
		return "nats://" + n.ClusterAddr()
	}
	return "nats://" + user + ":" + password + "@" + n.ClusterAddr()
}

// Kill ends the server as a crash would.
func (n *Node) Kill() error {
	server := n.detach()
	return server.Kill()
}

// Term stops the server with SIGTERM.
func (n *Node) Term() error { return n.stop(syscall.SIGTERM, stopTimeout) }

// Interrupt stops the server with SIGINT, as Ctrl+C does.
func (n *Node) Interrupt() error { return n.stop(os.Interrupt, stopTimeout) }

// Signal sends the server a signal.
func (n *Node) Signal(signal os.Signal) error { return n.server.Signal(signal) }

// Reconfigure replaces the config file from [Options] and reloads it.
func (n *Node) Reconfigure(config string) error {
	// Repeat the name in the file, because nats-server drops the -n flag on reload.
	return n.server.Reconfigure(fmt.Sprintf("server_name: %q\n%s", n.Name, config))
}

// AwaitExit waits until the server has exited after a signal.
func (n *Node) AwaitExit(timeout time.Duration) error {
	server := n.server
	err := server.WaitStopped(timeout)
	n.detach()
	return err
}

func (n *Node) stop(signal os.Signal, timeout time.Duration) error {
	server := n.server
	if !server.Alive() {
		n.detach()
		return fmt.Errorf("%s exited unexpectedly (%v), its log:\n%s", n, server.ExitErr(), server.Log())
	}
	if err := server.Signal(signal); err != nil {
		return err
	}
	err := server.WaitStopped(timeout)
	n.detach()
	return err
}

// detach removes the server from the node, keeps its log and returns the server.
func (n *Node) detach() *broker.Server {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	server := n.server
	n.server = nil
	fmt.Fprintf(&n.oldLogs, "%s\n(ended)\n", server.Log())
	return server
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

// RunLog returns the output of the current run only.
func (n *Node) RunLog() string { return n.server.Log() }

// Varz is the part of /varz that the tests look at.
type Varz struct {
	ServerID    string   `json:"server_id"`
	Routes      int      `json:"routes"`
	Remotes     int      `json:"remotes"`
	ConnectURLs []string `json:"connect_urls"`
	Cluster     struct {
		Name string   `json:"name"`
		URLs []string `json:"urls"`
	} `json:"cluster"`
	Subscriptions int `json:"subscriptions"`
	Connections   int `json:"connections"`
}

// MonitorURL is the address of the node's monitoring pages.
func (n *Node) MonitorURL() string { return n.server.Monitor }

// Varz fetches /varz.
func (n *Node) Varz() (v Varz, err error) { return v, n.get("/varz", &v) }

// Route is a connection in /routez.
type Route struct {
	RID           uint64 `json:"rid"`
	RemoteID      string `json:"remote_id"`
	RemoteName    string `json:"remote_name"`
	DidSolicit    bool   `json:"did_solicit"`
	IsConfigured  bool   `json:"is_configured"`
	IP            string `json:"ip"`
	Port          int    `json:"port"`
	Subscriptions int    `json:"subscriptions"`
}

// Peers are the connections to each peer, by its server_id.
type Peers map[string][]Route

// IDs are the peers' server_ids, sorted.
func (p Peers) IDs() []string { return slices.Sorted(maps.Keys(p)) }

// Peers fetches the routes from /routez.
func (n *Node) Peers() (Peers, error) {
	var answer struct {
		NumRoutes int     `json:"num_routes"`
		Routes    []Route `json:"routes"`
	}
	if err := n.get("/routez", &answer); err != nil {
		return nil, err
	}
	if answer.NumRoutes != len(answer.Routes) {
		return nil, fmt.Errorf("%s: /routez has num_routes %d and %d routes", n, answer.NumRoutes, len(answer.Routes))
	}
	peers := Peers{}
	for _, r := range answer.Routes {
		peers[r.RemoteID] = append(peers[r.RemoteID], r)
	}
	return peers, nil
}

// monitorClient disables keep-alives, because servers restart during tests.
var monitorClient = &http.Client{
	Timeout:   10 * time.Second,
	Transport: &http.Transport{DisableKeepAlives: true},
}

func (n *Node) get(path string, answer any) error {
	response, err := monitorClient.Get(n.server.Monitor + path)
	if err != nil {
		return fmt.Errorf("%s: %w", n, err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s: %s", n, path, response.Status)
	}
	if err := json.NewDecoder(response.Body).Decode(answer); err != nil {
		return fmt.Errorf("%s: %s: %w", n, path, err)
	}
	return nil
}
