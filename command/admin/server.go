package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"shoal/command/console"
	"shoal/command/upgrade"
	"shoal/membership"
	"shoal/node"
	"shoal/node/balance"
	"shoal/node/config"
	"shoal/node/monitor"
)

const (
	// maxRequestSize limits the body of a request to the admin socket.
	maxRequestSize = 64 << 10
	// commandTimeout limits the time that the server spends on one request.
	commandTimeout = 30 * time.Second
)

// Server executes the commands that arrive on the admin socket. All fields are required.
type Server struct {
	Node *node.Node
	Log  *slog.Logger
	// Balancer spreads the clients of the cluster.
	Balancer *balance.Balancer
	// ClusterOptions returns the current cluster options, which the caller must not modify.
	ClusterOptions func() *node.ClusterOptions
	// Clusterz describes the cluster as monitoring shows it.
	Clusterz func() monitor.Clusterz
	// Healthz checks the health as monitoring does.
	Healthz func(monitor.HealthzOptions) monitor.Healthz
	// Leave starts lame duck mode, or stops the server if now is set. It reports whether the request was
	// accepted.
	Leave func(now bool) bool
	// Reload reads the settings again and returns the changes.
	Reload func(context.Context) ([]config.Change, error)
	// GossipKeys returns the gossip keys, except keys derived from the cluster password.
	GossipKeys func() [][]byte
	// Upgrader replaces the process of the server.
	Upgrader upgrade.Upgrader
	// Yield hands the server over to the process at the other end of a connection.
	Yield func(context.Context, *net.UnixConn) error
}

// Request and response bodies. Read-only commands use GET, and all others use POST.
type (
	joinRequest struct {
		Addrs []string `json:"addrs"`
	}
	leaveRequest struct {
		Server string `json:"server,omitempty"` // name or ID; empty means the server that receives the request
		Now    bool   `json:"now"`
	}
	drainRequest struct {
		Server string `json:"server"` // name or ID
		Force  bool   `json:"force"`
	}
	drainResponse struct {
		ID     string `json:"id"`
		Server string `json:"server"`
	}
	leaveResponse struct {
		Server      string `json:"server"`
		Connections uint64 `json:"connections"`
	}
	reloadResponse struct {
		Changes []config.Change `json:"changes"`
	}
	rttResponse struct {
		From      string `json:"from"`
		To        string `json:"to"`
		Estimated string `json:"estimated,omitempty"`
	}
	keyRequest struct {
		Key         []byte `json:"key,omitempty"`
		Fingerprint string `json:"fingerprint,omitempty"`
	}
	keyResponse struct {
		Fingerprint string `json:"fingerprint"`
	}
	errorResponse struct {
		Error string `json:"error"`
	}
)

// handler returns the HTTP handler for the admin socket.
func (s *Server) handler() http.Handler {
	mux := http.NewServeMux()
	serve := func(pattern string, handle func(ctx context.Context, r *http.Request) (any, error)) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			ctx, cancel := context.WithTimeout(r.Context(), timeoutOf(r.URL.Path))
			defer cancel()
			r.Body = http.MaxBytesReader(w, r.Body, maxRequestSize)
			got, err := handle(ctx, r)
			status := http.StatusOK
			if err != nil {
				status, got = http.StatusConflict, errorResponse{console.OneLine(err.Error())}
			}
			if r.Method != http.MethodGet {
				logCommand(s.Log, r, err)
			}
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(status)
			_ = json.NewEncoder(w).Encode(got)
		})
	}
	serve("GET /members", func(ctx context.Context, _ *http.Request) (any, error) { return s.members(ctx), nil })
	serve("GET /rtt", s.rtt)
	serve("GET /health", s.health)
	serve("POST /invite", s.invite) // POST, so that the request is logged
	serve("POST /reload", func(ctx context.Context, _ *http.Request) (any, error) {
		changes, err := s.Reload(ctx)
		return reloadResponse{changes}, err
	})
	serve("POST /upgrade", s.upgrade)
	mux.HandleFunc("POST /--take_over", s.takeOver)
	serve("/upgrade/--all", s.upgradeAll)
	serve("POST /join", s.join)
	serve("POST /leave", s.leave)
	serve("POST /drain", s.drain)
	serve("POST /undrain", s.undrain)
	serve("GET /balance", s.balance)
	serve("POST /balance", s.balance)
	serve("GET /keys", s.listKeys)
	serve("POST /keys/install", s.changeKeys(func(ctx context.Context, k *membership.Keyring, o *keyRequest) error {
		o.Fingerprint = membership.Fingerprint(o.Key)
		return k.Install(ctx, o.Key)
	}))
	serve("POST /keys/use", s.changeKeys(func(ctx context.Context, k *membership.Keyring, o *keyRequest) error {
		return k.Use(ctx, o.Fingerprint)
	}))
	serve("POST /keys/remove", s.changeKeys(func(ctx context.Context, k *membership.Keyring, o *keyRequest) error {
		return k.Remove(ctx, o.Fingerprint)
	}))
	return mux
}

func decodeRequest(r *http.Request, req any) error {
	if err := json.NewDecoder(r.Body).Decode(req); err != nil {
		return fmt.Errorf("invalid request: %w", err)
	}
	return nil
}

// errNoGossip is returned by commands that need gossip when it is off.
var errNoGossip = errors.New("this server does not gossip: it was started without --cluster, or with --no_gossip")

func (s *Server) gossip() (*membership.Cluster, error) {
	if c := s.Node.Membership(); c != nil {
		return c, nil
	}
	return nil, errNoGossip
}

// findServer returns the ID and name of the cluster member that text identifies. text is a name, a route
// address, an ID or an ID prefix; failing that, it is a name without its domain. Live members take
// precedence.
func (s *Server) findServer(text string) (id, name string, err error) {
	type candidate struct {
		id, name, addr string
		lives          bool
	}
	var all []candidate
	add := func(c candidate) {
		if !slices.ContainsFunc(all, func(o candidate) bool { return o.id == c.id }) {
			all = append(all, c)
		}
	}
	for _, m := range s.Node.Members() {
		add(candidate{m.ID, m.Name, m.Route, m.IsLive()})
	}
	self := candidate{s.Node.ID(), s.Node.Name(), "", true}
	if addr := s.Node.ClusterAddr(); addr != nil {
		self.addr = addr.String()
	}
	add(self)
	for _, r := range s.Node.Routes() {
		add(candidate{r.RemoteID, r.RemoteName, net.JoinHostPort(r.IP, strconv.Itoa(r.Port)), true})
	}
	const minIDPrefix = 4
	whole := func(c *candidate) bool {
		return c.name == text || c.addr == text && text != "" || len(text) >= minIDPrefix && strings.HasPrefix(c.id, text)
	}
	host := func(c *candidate) bool { return strings.HasPrefix(c.name, text+".") }
	for _, matches := range [...]func(*candidate) bool{
		func(c *candidate) bool { return c.lives && whole(c) }, whole,
		func(c *candidate) bool { return c.lives && host(c) }, host,
	} {
		var found []candidate
		for _, c := range all {
			if matches(&c) {
				found = append(found, c)
			}
		}
		switch len(found) {
		case 0:
		case 1:
			return found[0].id, found[0].name, nil
		default:
			return "", "", fmt.Errorf("%q is the name of several servers, use an address from shoal members", text)
		}
	}
	return "", "", fmt.Errorf("no server of the cluster is called %q, see shoal members", text)
}

func (s *Server) rtt(_ context.Context, r *http.Request) (any, error) {
	c, err := s.gossip()
	if err != nil {
		return nil, err
	}
	from, fromName, err := s.findServer(r.FormValue("a"))
	if err != nil {
		return nil, err
	}
	to, toName, err := s.findServer(r.FormValue("b"))
	if err != nil {
		return nil, err
	}
	d, ok := c.RTT(from, to)
	if !ok {
		return nil, fmt.Errorf("there is no estimate yet for the round trip between %s and %s, wait a few seconds", fromName, toName)
	}
	resp := rttResponse{From: fromName, To: toName, Estimated: console.FormatRTT(d)}
	if from == to {
		resp.Estimated = "0s"
	}
	return resp, nil
}

func (s *Server) join(ctx context.Context, r *http.Request) (any, error) {
	c, err := s.gossip()
	if err != nil {
		return nil, err
	}
	var req joinRequest
	if err := decodeRequest(r, &req); err != nil {
		return nil, err
	}
	for _, addr := range req.Addrs {
		if err := config.CheckJoin(addr); err != nil {
			return nil, err
		}
	}
	if err := c.Join(ctx, req.Addrs); err != nil {
		return nil, fmt.Errorf("%w; the server will retry", err)
	}
	return struct{}{}, nil
}

func (s *Server) leave(ctx context.Context, r *http.Request) (any, error) {
	var req leaveRequest
	if err := decodeRequest(r, &req); err != nil {
		return nil, err
	}
	r.SetPathValue(targetKey, req.Server)
	if req.Server != "" {
		id, name, err := s.findServer(req.Server)
		if err != nil {
			return nil, err
		}
		if id != s.Node.ID() {
			connections, err := s.Node.LeaveMember(ctx, id, req.Now)
			return leaveResponse{name, connections}, withServerName(err, name)
		}
	}
	if !s.Leave(req.Now) {
		return nil, errors.New("the server is already leaving, an interrupt stops it immediately")
	}
	return leaveResponse{s.Node.Name(), s.Node.Stats().Connections}, nil
}

func (s *Server) drain(ctx context.Context, r *http.Request) (any, error) {
	var req drainRequest
	if err := decodeRequest(r, &req); err != nil {
		return nil, err
	}
	r.SetPathValue(targetKey, req.Server)
	id, name, err := s.findServer(req.Server)
	if err != nil {
		return nil, err
	}
	return drainResponse{id, name}, withServerName(s.Node.DrainMember(ctx, id, req.Force), name)
}

func (s *Server) undrain(ctx context.Context, r *http.Request) (any, error) {
	var req drainRequest
	if err := decodeRequest(r, &req); err != nil {
		return nil, err
	}
	r.SetPathValue(targetKey, req.Server)
	id, name, err := s.findServer(req.Server)
	if err != nil {
		return nil, err
	}
	return drainResponse{id, name}, withServerName(s.Node.UndrainMember(ctx, id), name)
}

// withServerName prefixes err with the server's name, unless err already contains it.
func withServerName(err error, name string) error {
	var answered *node.AskError
	if err == nil || errors.As(err, &answered) {
		return err
	}
	return fmt.Errorf("%s: %w", name, err)
}
