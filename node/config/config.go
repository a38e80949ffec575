package config

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"shoal/node"
	"shoal/node/auth"
	"shoal/node/certs"
	"shoal/node/config/errtext"
)

// Settings is the configuration of a server, from a file or from flags.
type Settings struct {
	// Node holds the node's options, except those that are built from the fields below.
	Node node.Options
	// Auth configures client authentication. The zero value admits all clients.
	Auth auth.Config
	// TLS and ClusterTLS configure TLS for clients and for peers. Nil disables it.
	TLS, ClusterTLS *certs.Files
	// AllowPlain is allow_non_tls. It is kept separately, because flags may enable TLS when the file does
	// not.
	AllowPlain bool
	// WebSocketTLS configures TLS for WebSocket clients. Nil falls back to the TLS field.
	WebSocketTLS *certs.Files
	// WebSocketAuth overrides Auth for WebSocket clients.
	WebSocketAuth WebSocketAuth

	Monitor Monitor
	// HTTPOrigins lists other origins whose pages may read the monitoring endpoints, such as
	// https://example.com. * allows all origins.
	HTTPOrigins []string
	// HTTPAPI turns /pub, /sub and /request on or off. If it is nil, they serve this machine unless there are users.
	HTTPAPI *bool
	Log     Log
	// ProfilePort serves Go's profiles on the loopback interface; 0 is off.
	ProfilePort int

	// PIDFile and AdminSocket are file paths, and PortsDir is a directory. An empty path disables the
	// feature, except that AdminSocket then uses its default.
	PIDFile, PortsDir, AdminSocket string
	// RelayTime limits how long the old process relays connections after an upgrade.
	RelayTime time.Duration
	// GossipKeyFile, if set, is the file with the gossip encryption keys.
	GossipKeyFile string
	// ClusterPassFile, if set, is the file with the cluster password.
	ClusterPassFile string
	// NoBalance keeps the server out of the balancing of clients.
	NoBalance bool

	// Digest is a hash of the file's content, such as sha256:…. It is empty without a file.
	Digest string

	keys map[string]Position // position of each key in the file, by key path
}

// Monitor configures the HTTP monitoring listener.
type Monitor struct {
	Host      string // empty means the client host
	Port      int    // 0 disables it; [node.RandomPort] picks a free port
	HTTPSPort int    // like Port, but with TLS and the client port's certificate
	BasePath  string // prefix of all URL paths
	// Optional marks the default address. If its port is in use, the server starts without monitoring.
	Optional bool
}

// ClearDefault clears the default address, so that an explicit one can replace it.
func (m *Monitor) ClearDefault() {
	if m.Optional {
		*m = Monitor{BasePath: m.BasePath}
	}
}

// Log configures the level, format and destination of the log.
type Log struct {
	File         string // empty means standard error or syslog
	SizeLimit    int    // size in bytes at which the file is rotated; 0 means never
	MaxFiles     int    // includes rotated files; 0 means no limit
	Syslog       bool   // log to the local syslog
	RemoteSyslog string // address in the format of logtext.ParseSyslog
	Format       string // text or json
	Time, UTC    bool
	Debug, Trace bool
}

// Default returns the settings of a server whose file is empty.
func Default() *Settings {
	return &Settings{
		Node: node.Options{
			Host:             node.DefaultHost,
			Port:             node.DefaultPort,
			MaxConnections:   node.DefaultMaxConnections,
			MaxControlLine:   node.DefaultMaxControlLine,
			MaxPayload:       node.DefaultMaxPayload,
			MaxPending:       node.DefaultMaxPending,
			WriteDeadline:    node.DefaultWriteDeadline,
			PingInterval:     node.DefaultPingInterval,
			MaxPingsOut:      node.DefaultMaxPingsOut,
			MaxClosedClients: node.DefaultMaxClosedClients,
			// The default of PendingBudget depends on the machine. The defaults of AuthTimeout and
			// LameDuckGrace depend on other options.
			LameDuckDuration: node.DefaultLameDuck,
			Cluster: node.ClusterOptions{
				ReadyTimeout: node.DefaultReadyTimeout,
				Compression:  node.CompressionOff,
			},
		},
		Log:       Log{Format: "text", Time: true},
		RelayTime: 24 * time.Hour,
	}
}

// Load reads a file and applies it to the default settings. The error is an [Error], or an [Errors] with all
// problems found. If ignoreUnsupported is set, unsupported features cause warnings instead of errors.
func Load(path string, ignoreUnsupported bool) (*Settings, []Warning, error) {
	s, warnings, err := loadPartly(path, ignoreUnsupported)
	if err != nil {
		return nil, warnings, err
	}
	return s, warnings, nil
}

// Inspect is like [Load], but ignores unsupported features, and returns the valid settings even if others have
// errors. keys is the number of known keys. s is nil if the syntax is wrong.
func Inspect(path string) (s *Settings, keys int, err error) {
	if s, _, err = loadPartly(path, true); s == nil {
		return nil, 0, err
	}
	return s, len(s.keys), err
}

func loadPartly(path string, ignoreUnsupported bool) (*Settings, []Warning, error) {
	values, digest, warnings, err := parse(path)
	if err != nil {
		return nil, nil, err
	}
	s := Default()
	s.Digest = digest
	s.keys = make(map[string]Position)
	l := newLoader(s)
	l.ignoreUnsupported, l.warnings = ignoreUnsupported, warnings
	file := unwrap(values, Position{File: path})
	l.server(l.block(&file, ""))
	warnings, err = l.result()
	return s, warnings, err
}

// Position returns the position of an option in the file. option is a key path such as cluster.pool_size, or the
// name used in errors about [node.Options].
func (s *Settings) Position(option string) (Position, bool) {
	for _, path := range pathsOf(option) {
		if at, ok := s.keys[path]; ok {
			return at, true
		}
	}
	return Position{}, false
}

// ForgetPosition removes the file position of an option that was overridden, so that errors do not point to the file.
func (s *Settings) ForgetPosition(option string) {
	for _, path := range pathsOf(option) {
		delete(s.keys, path)
	}
}

// pathsOf returns the keys that an option may have in a file.
func pathsOf(option string) []string {
	if name, ok := strings.CutPrefix(option, "account "); ok {
		if name, err := strconv.Unquote(name); err == nil {
			return []string{"accounts." + name}
		}
	}
	if name, ok := strings.CutPrefix(option, "websocket "); ok {
		return []string{"websocket." + name, "websocket"}
	}
	return append(slices.Clone(optionKeys[option]), option, "cluster."+option)
}

// optionKeys maps option names in errors to file keys, where the two differ.
var optionKeys = map[string][]string{
	"addr":              {"host", "listen"},
	"port":              {"port", "listen"},
	"name":              {"server_name"},
	"cluster":           {"cluster.port", "cluster.listen"},
	"cluster port":      {"cluster.port", "cluster.listen"},
	"cluster host":      {"cluster.host", "cluster.listen"},
	"cluster_name":      {"cluster.name"},
	"cluster_advertise": {"cluster.advertise"},
	"cluster_pass_file": {"cluster.authorization.password_file"},
	"no_gossip":         {"cluster.gossip"},
	"gossip_profile":    {"cluster.gossip.profile"},
	"gossip_key":        {"cluster.gossip.key_file"},
	"insecure_gossip":   {"cluster.gossip.insecure"},
	"log":               {"logfile"},
	"log_size_limit":    {"logfile_size_limit"},
	"pid":               {"pidfile"},
	"http_port":         {"http_port", "http"},
	"profile":           {"prof_port"},
	"store_dir":         {"jetstream.store_dir"},
	"state_dir":         {"cluster.gossip.state_dir"},
	"ws_host":           {"websocket.host", "websocket.listen"},
	"ws_port":           {"websocket.port", "websocket.listen"},
	"ws_advertise":      {"websocket.advertise"},
	"ws_origins":        {"websocket.allowed_origins"},
	"ws_no_tls":         {"websocket.no_tls"},
	"ws_compression":    {"websocket.compression"},
}

// HasAuth reports whether client authentication is configured.
func (s *Settings) HasAuth() bool {
	a := &s.Auth
	return a.User != "" || a.Password != "" || a.Token != "" || len(a.Users) > 0 || a.NoAuthUser != "" || a.MapCertificates
}

// admitGuests admits anonymous clients to the global account if the file defines users only for the system
// account.
func (l *loader) admitGuests() {
	s := l.settings
	if _, ok := s.keys["authorization"]; ok || len(s.Auth.Users) == 0 || s.Auth.NoAuthUser != "" {
		return
	}
	system := cmp.Or(s.Node.SystemAccount, node.SystemAccount)
	for _, a := range s.Node.Accounts {
		if a.Name != system && a.Name != node.GlobalAccount {
			return
		}
	}
	s.Auth.Users = append(s.Auth.Users, auth.User{Name: node.GlobalAccount})
	s.Auth.NoAuthUser = node.GlobalAccount
}

// checkPasswords rejects users that could log in with just a name, except a no_auth_user.
func (l *loader) checkPasswords() {
	s := l.settings
	for _, u := range s.Auth.Users {
		switch {
		case u.NKey != "", u.Password != "", s.Auth.MapCertificates, u.Name == s.Auth.NoAuthUser, u.Name == s.WebSocketAuth.NoAuthUser:
		default:
			l.errorf(l.users[u.Name], "user %q has no password, so the name alone would be enough to log in", u.Name)
		}
	}
}

// checkAuth validates the authentication settings as a whole.
func (l *loader) checkAuth() {
	if !l.settings.HasAuth() || len(l.errors) > 0 {
		return
	}
	if err := l.settings.Auth.Validate(); err != nil {
		named, _, _ := strings.Cut(err.Error(), ":")
		var at Position
		for _, key := range []string{named, "authorization", "no_auth_user", "accounts", "tls"} {
			if at.Line == 0 {
				at = l.settings.keys[key]
			}
		}
		l.errorf(at, "%v%s", err, l.nearestUser(err, l.settings.Auth.NoAuthUser))
	}
}

// nearestUser suggests a similar user name if err reports that name is unknown.
func (l *loader) nearestUser(err error, name string) string {
	near := errtext.Nearest(name, slices.Sorted(maps.Keys(l.users)))
	if near == "" || !strings.HasSuffix(err.Error(), "there is no user "+strconv.Quote(name)) {
		return ""
	}
	return fmt.Sprintf(", did you mean %s?", near)
}
