package control

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"

	"shoal/node"
	"shoal/node/httpapi"
	"shoal/node/monitor"
	"shoal/throttle"
)

const (
	pathPrefix = "/dashboard/do/"
	// tokenHeader carries the token of a login. Authorization stays free for a reverse proxy.
	tokenHeader = "Shoal-Token"
	// maxBody limits the arguments of an operation.
	maxBody = 8 << 10
)

// Options connect a [Server] to its process. All fields are required.
type Options struct {
	Node    *node.Node
	Monitor *monitor.Monitor
	Log     *slog.Logger
	// Policy returns the current policy for requests without a login.
	Policy func() httpapi.Policy
	// Upgrade upgrades the server with that ID, and describes the result.
	Upgrade func(ctx context.Context, id string) (string, error)
	// LastUpgrade counts the upgrades of this server that have ended, and describes the result of the latest.
	LastUpgrade func() (attempts int, result string, err error)
	// Balance spreads the clients of the cluster evenly, and describes its plan.
	Balance func(ctx context.Context, dryRun bool) (string, error)
}

// Server performs the operations of the dashboard. It is safe for concurrent use.
type Server struct {
	opts       Options
	sessions   sessions
	watchers   atomic.Int32
	refusalLog throttle.Rate
}

// New returns a server. From now on, the dashboards of peers can close this node's connections.
func New(o Options) *Server {
	s := &Server{opts: o}
	o.Node.Mesh().HandleRequest(disconnectRequest, true, s.handleDisconnect)
	return s
}

// arguments is the body of a request. Each operation uses a few fields.
type arguments struct {
	User, Password           string
	Server                   string // ID
	CID                      uint64
	Account, Subject, Stream string
	// Attempts is the number of this server's upgrades that the page knows of.
	Attempts int
}

// request is one call of an operation.
type request struct {
	arguments
	in   *http.Request
	out  *httpapi.Response
	user string // who has made it, for the log
}

// operations maps names to handlers. Only public ones work without a login.
var operations = map[string]struct {
	serve  func(*Server, context.Context, *request) (any, error)
	public bool
}{
	"session":    {(*Server).describeSession, true},
	"login":      {(*Server).logIn, true},
	"logout":     {(*Server).logOut, true},
	"connection": {serve: (*Server).inspect},
	"watch":      {serve: (*Server).watch},
	"messages":   {serve: (*Server).lastMessages},
	"disconnect": {serve: (*Server).disconnect},
	"drain":      {serve: (*Server).drain},
	"undrain":    {serve: (*Server).undrain},
	"attempts":   {serve: (*Server).attempts},
	"upgrade":    {serve: (*Server).upgrade},
	"plan":       {serve: (*Server).plan},
	"balance":    {serve: (*Server).balance},
}

// Handler returns a handler that serves the operations, and passes all other paths to next.
func (s *Server) Handler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, in *http.Request) {
		name, ok := strings.CutPrefix(in.URL.Path, pathPrefix)
		if !ok {
			next.ServeHTTP(w, in)
			return
		}
		r := &request{in: in, out: &httpapi.Response{W: w}}
		result, err := s.serve(name, r)
		if err == nil {
			err = r.out.Send(result)
		}
		if err != nil {
			r.out.Fail(err)
		}
	})
}

func (s *Server) serve(name string, r *request) (_ any, err error) {
	op, known := operations[name]
	switch {
	case !known:
		return nil, httpapi.Errorf(http.StatusNotFound, "unknown operation %.40q, reload the page", name)
	case r.in.Method != http.MethodPost:
		r.out.W.Header().Set("Allow", http.MethodPost)
		return nil, httpapi.Errorf(http.StatusMethodNotAllowed, "only POST is allowed")
	case r.in.Header.Get("Content-Type") != "application/json", new(http.CrossOriginProtection).Check(r.in) != nil:
		// A page of another origin can send JSON only after a preflight, which the case above refuses.
		return nil, httpapi.Errorf(http.StatusForbidden, "only the dashboard's own page may do this")
	case s.opts.Node.Addr() == nil:
		return nil, errors.New("the server is starting")
	}
	if !op.public {
		if r.user, err = s.authorize(r.in); err != nil {
			return nil, err
		}
	}
	body, err := io.ReadAll(http.MaxBytesReader(r.out.W, r.in.Body, maxBody))
	if err != nil || json.Unmarshal(body, &r.arguments) != nil {
		return nil, httpapi.Errorf(http.StatusBadRequest, "the arguments are too long or not valid")
	}
	return op.serve(s, r.in.Context(), r)
}

// audit logs what a user does.
func (s *Server) audit(r *request, format string, args ...any) {
	s.opts.Log.Info("On the dashboard: "+fmt.Sprintf(format, args...), "by", r.user, "addr", r.in.RemoteAddr)
}
