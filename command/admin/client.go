package admin

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/urfave/cli/v2"

	"shoal/command/console"
	"shoal/node"
)

// client talks to the admin socket of a server on this machine.
type client struct {
	console.Streams
	server string // --node
}

func newClient(std console.Streams) *client { return &client{Streams: std} }

// flags returns more, followed by the flags that all admin commands share.
func (a *client) flags(more ...cli.Flag) []cli.Flag {
	return append(more, &cli.StringFlag{Category: "Connection", Name: "node", EnvVars: []string{"SHOAL_NODE"},
		Usage:       "select the server by its client port or admin socket, `PORT|SOCKET`",
		DefaultText: "the only running server, or 4222", Destination: &a.server})
}

// socket returns the socket path of the selected server.
func (a *client) socket() (string, error) {
	dir := defaultDir()
	if strings.Contains(a.server, "/") && filepath.Dir(a.server) != dir {
		return a.server, nil
	}
	if err := checkDir(dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("--node: %w", err)
	}
	if strings.Contains(a.server, "/") {
		return a.server, nil
	}
	if a.server != "" {
		port, err := strconv.Atoi(a.server)
		if err != nil || port < 1 || port > 65535 {
			return "", fmt.Errorf("--node: %q is neither a client port nor the path of an admin socket", a.server)
		}
		return socketPath(dir, port), nil
	}
	ports := scanSockets(dir)
	switch {
	case len(ports) == 0 && hasService():
		return serviceSocket, nil
	case len(ports) == 0:
		return "", fmt.Errorf("no server of this user runs here; --node names the socket of another one (looked in %s)", dir)
	case len(ports) == 1:
		return socketPath(dir, ports[0]), nil
	case slices.Contains(ports, node.DefaultPort):
		return socketPath(dir, node.DefaultPort), nil
	}
	return "", fmt.Errorf("--node: several servers are running, choose one: %s", strings.Trim(fmt.Sprint(ports), "[]"))
}

// serviceSocket is the admin socket that the systemd unit names.
const serviceSocket = "/run/shoal/admin.sock"

// hasService reports whether this is an installed program and the service runs. A program that a developer has
// built never controls the service by accident.
func hasService() bool {
	program, _ := os.Executable()
	_, err := os.Stat(serviceSocket)
	return err == nil && strings.HasPrefix(program, "/usr/")
}

// scanSockets returns the client ports of the servers that listen in dir, and removes stale sockets. The
// caller has checked that dir is private.
func scanSockets(dir string) []int {
	var ports []int
	paths, _ := filepath.Glob(filepath.Join(dir, "*.sock"))
	for _, path := range paths {
		port, err := strconv.Atoi(strings.TrimSuffix(filepath.Base(path), ".sock"))
		switch {
		case err != nil:
		case isLive(path):
			ports = append(ports, port)
		default:
			os.Remove(path)
		}
	}
	slices.Sort(ports)
	return ports
}

// probeTimeout limits the wait for the response to an empty request.
const probeTimeout = 4 * time.Second

// probe returns an error if the server does not respond at all. It detects a frozen server long before a
// command would time out.
func probe(ctx context.Context, httpClient *http.Client) error {
	limited, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(limited, http.MethodGet, "http://shoal/", nil)
	if err != nil {
		return err
	}
	response, err := httpClient.Do(request)
	switch {
	case err == nil:
		response.Body.Close()
	case ctx.Err() == nil && limited.Err() != nil:
		return errUnresponsive
	}
	return err
}

// errUnresponsive is returned when the probe times out.
var errUnresponsive = errors.New("this server does not answer; ask another one with --node")

// call sends in as the request body and decodes the response into out, unless out is nil.
func (a *client) call(ctx context.Context, method, path string, in, out any) error {
	socket, err := a.socket()
	if err != nil {
		return err
	}
	body, err := json.Marshal(in)
	if err != nil {
		return err
	}
	// Each request gets its own connection, because an upgrade closes idle ones.
	transport := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return dial(ctx, socket)
	}}
	defer transport.CloseIdleConnections()
	httpClient := &http.Client{Transport: transport, Timeout: timeoutOf(path) + time.Second}
	if err := probe(ctx, httpClient); err != nil {
		return socketError(socket, err)
	}
	request, err := http.NewRequestWithContext(ctx, method, "http://shoal"+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	response, err := httpClient.Do(request)
	if err != nil {
		return socketError(socket, err)
	}
	defer response.Body.Close()
	const maxResponseSize = 16 << 20
	text, err := io.ReadAll(io.LimitReader(response.Body, maxResponseSize))
	if err != nil {
		return socketError(socket, err)
	}
	if response.StatusCode == http.StatusNotFound {
		return errors.New("the running server is too old for this command, restart it")
	}
	if response.StatusCode != http.StatusOK {
		var refused errorResponse
		if json.Unmarshal(text, &refused) != nil || refused.Error == "" {
			return fmt.Errorf("%s: unexpected response %s", socket, response.Status)
		}
		return errors.New(refused.Error)
	}
	if out == nil {
		return nil
	}
	return json.Unmarshal(text, out)
}

// socketError explains why a server could not be reached at its socket.
func socketError(socket string, err error) error {
	var peer *peerError
	switch {
	case errors.As(err, &peer):
		return fmt.Errorf("--node: %w", peer)
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Errorf("--node: there is no socket %s; does the server run, and as this user?", socket)
	case errors.Is(err, syscall.ECONNREFUSED):
		return fmt.Errorf("--node: no server listens on %s any more", socket)
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("--node: %s may only be used by the user that the server runs as", socket)
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("%s: the request timed out", socket)
	case errors.Is(err, io.EOF):
		return fmt.Errorf("%s: the server stopped before it responded", socket)
	}
	return fmt.Errorf("%s: %w", socket, console.Cause(err))
}
