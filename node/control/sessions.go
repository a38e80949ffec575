package control

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"shoal/node"
	"shoal/node/auth"
	"shoal/node/httpapi"
)

const (
	sessionLifetime = 12 * time.Hour
	// maxSessions limits the logins. A further one ends the oldest.
	maxSessions = 256
	// localUser stands for the user of a server that has no users.
	localUser = "localhost"
)

// session is a login. It holds neither the token nor the password.
type session struct {
	TokenHash [sha256.Size]byte
	Identity  *auth.IdentityState // its key is the token
	Expires   time.Time
}

type sessions struct {
	mu   sync.Mutex // guards list
	list []session  // oldest first
}

func (s *sessions) add(id *auth.Identity, now time.Time) (token string) {
	token = rand.Text()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.list = append(s.list, session{sha256.Sum256([]byte(token)), id.State([]byte(token)), now.Add(sessionLifetime)})
	s.list = s.list[max(0, len(s.list)-maxSessions):]
	return token
}

func hasToken(token string) func(session) bool {
	hash := sha256.Sum256([]byte(token))
	return func(s session) bool { return s.TokenHash == hash }
}

// get returns the identity that a token had at its login, or nil.
func (s *sessions) get(token string, now time.Time) *auth.Identity {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := slices.IndexFunc(s.list, hasToken(token)); i >= 0 && now.Before(s.list[i].Expires) {
		return s.list[i].Identity.Identity([]byte(token))
	}
	return nil
}

func (s *sessions) remove(token string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.list = slices.DeleteFunc(s.list, hasToken(token))
}

// Logins encodes the current logins for the new process of an upgrade.
func (s *Server) Logins() []byte {
	s.sessions.mu.Lock()
	defer s.sessions.mu.Unlock()
	data, _ := json.Marshal(s.sessions.list) // plain data cannot fail
	return data
}

// InheritLogins adds the result of [Server.Logins]. If that is not valid, the users have to log in again.
func (s *Server) InheritLogins(data []byte) {
	var list []session
	if json.Unmarshal(data, &list) == nil {
		s.sessions.mu.Lock()
		defer s.sessions.mu.Unlock()
		s.sessions.list = append(list, s.sessions.list...)
	}
}

// isOperator reports whether id is a system user with all rights. Permissions cannot express the dashboard's
// operations, so a user with any restriction gets none of them.
func (s *Server) isOperator(id *auth.Identity) bool {
	if !id.Proven() || id.Account != s.opts.Node.Options().SystemAccount {
		return false
	}
	if id.Rules == nil {
		return true
	}
	allowsAll := func(r auth.SubjectRules) bool {
		return len(r.Deny) == 0 && (r.Allow == nil || slices.Contains(r.Allow, ">"))
	}
	p := id.Rules.Permissions()
	return allowsAll(p.Publish) && allowsAll(p.Subscribe) && id.Rules.MayPublish("$SYS")
}

// authorize returns the user of a request. It checks a login against the current configuration each time.
func (s *Server) authorize(r *http.Request) (user string, err error) {
	if s.opts.Policy().Trusts(s.opts.Node, r) {
		return localUser, nil
	}
	a, err := s.authenticator(r)
	if err != nil {
		return "", err
	}
	token := r.Header.Get(tokenHeader)
	if id := s.sessions.get(token, time.Now()); id != nil {
		if s.isOperator(a.Renew(id)) {
			return id.User, nil
		}
		s.sessions.remove(token)
	}
	return "", httpapi.Errorf(http.StatusForbidden, "log in as a system user first")
}

// authenticator returns the node's authenticator, or the reason why r cannot log in.
func (s *Server) authenticator(r *http.Request) (node.Authenticator, error) {
	a := s.opts.Node.Options().Authenticator
	if err := httpapi.CheckTLS(s.opts.Node, r); err != nil || a != nil {
		return a, err
	}
	return nil, httpapi.Errorf(http.StatusForbidden, "from here, details and actions need a login, but this server has no users; start it with --sys_user NAME")
}

// describeSession tells the page what it may do.
func (s *Server) describeSession(_ context.Context, r *request) (any, error) {
	var v struct {
		Allowed  bool     `json:"allowed"`
		User     string   `json:"user,omitempty"`
		Obstacle string   `json:"obstacle,omitempty"` // why no login is possible
		Accounts []string `json:"accounts,omitempty"`
	}
	user, err := s.authorize(r.in)
	if err != nil {
		if _, err := s.authenticator(r.in); err != nil {
			v.Obstacle = err.Error()
		}
		return v, nil
	}
	if httpapi.HasUsers(s.opts.Node) {
		v.User = user
	}
	v.Allowed, v.Accounts = true, []string{node.GlobalAccount}
	for _, a := range s.opts.Node.Options().Accounts {
		if a.Name != node.GlobalAccount {
			v.Accounts = append(v.Accounts, a.Name)
		}
	}
	return v, nil
}

// logIn returns a new token. It shares the limits for failed logins with the client port. It opens no client
// connection, because a draining server refuses those.
func (s *Server) logIn(ctx context.Context, r *request) (any, error) {
	a, err := s.authenticator(r.in)
	if err != nil {
		return nil, err
	}
	ip, _, _ := net.SplitHostPort(r.in.RemoteAddr)
	credentials := auth.Credentials{User: r.User, Password: r.Password}
	attempt := s.opts.Node.LoginLimiter().Attempt(ip, credentials)
	credentials.Suspect = attempt.IsSuspect
	var id *auth.Identity
	delay, err := attempt.Try(a.Cost(credentials), func() (err error) {
		if id, err = a.Authenticate(credentials); err == nil && !s.isOperator(id) {
			err = auth.ErrDenied
		}
		return err
	})
	if err == nil {
		r.user = id.User
		s.audit(r, "log in")
		return s.sessions.add(id, time.Now()), nil
	}
	if ok, _ := s.refusalLog.Allow(time.Now(), 5); ok {
		s.opts.Log.Warn("Refused a login to the dashboard", "addr", r.in.RemoteAddr, "err", err)
	}
	select {
	case <-time.After(delay):
	case <-ctx.Done():
	}
	if errors.Is(err, auth.ErrBusy) {
		return nil, httpapi.Errorf(http.StatusTooManyRequests, "too many logins have failed, try again in a moment")
	}
	return nil, httpapi.Errorf(http.StatusForbidden, "the password is wrong, or this is not a system user with all permissions")
}

func (s *Server) logOut(_ context.Context, r *request) (any, error) {
	s.sessions.remove(r.in.Header.Get(tokenHeader))
	return "", nil
}
