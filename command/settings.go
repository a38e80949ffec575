package command

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"shoal/command/cmdline"
	"shoal/command/usage"
	"shoal/node"
	"shoal/node/auth"
	"shoal/node/config"
)

// settings holds the server's configuration from the file and the command line.
type settings struct {
	*config.Settings
	login         login
	debugAndTrace bool // -DV or -DVV
	tls           tlsFlags
	web           node.WebSocketOptions // merged from the file and the flags
	// systemUser is accepted in addition to the configured users.
	systemUser systemUser
	invite     string      // value of --invite
	memory     memoryLimit // memory available to the server
	autoBudget bool        // pending_budget is derived from memory

	configFile        string
	ignoreUnsupported bool
	test              bool
	signal            string
	takeOver          string // value of --take_over
	succeeds          bool   // another process still serves, so no file may be created
}

func newSettings() *settings {
	s := config.Default()
	s.Monitor = defaultMonitor("")
	return &settings{Settings: s}
}

// readSettings reads the file at path, unless path is empty, and applies the flags in args on top. The caller
// has already validated args.
func readSettings(path string, ignoreUnsupported bool, args []string) (*settings, []config.Warning, error) {
	s := newSettings()
	var warnings []config.Warning
	if path != "" {
		var err error
		if s.Settings, warnings, err = config.Load(path, ignoreUnsupported); err != nil {
			return nil, warnings, err
		}
		s.applyDefaultMonitor()
	}
	inFile := s.Node.Cluster
	set := flag.NewFlagSet("", flag.ContinueOnError)
	for _, f := range s.flags() {
		if err := f.Apply(set); err != nil {
			return nil, nil, err
		}
	}
	if err := set.Parse(args); err != nil {
		return nil, nil, err
	}
	switch c := &s.Node.Cluster; {
	case c.User != "" || c.Password != "":
	case s.ClusterPassFile != "":
		c.User = inFile.User
	case inFile.Password != "":
		warnings = append(warnings, config.Warning{Position: config.Position{File: path},
			Text: "--cluster names no user, so the password in cluster { authorization } is ignored, and any server can join"})
	}
	s.applyStreamFlags(set)
	set.Visit(func(f *flag.Flag) {
		s.ForgetPosition(f.Name)
		if f.Name == "http_api" {
			s.HTTPAPI = new(f.Value.String() == "true")
		}
	})
	s.applyFlags()
	s.applyProgramName(os.Args[0])
	at, _ := s.Position("allow_non_tls")
	switch f := s.TLS; {
	case !s.AllowPlain:
	case f == nil:
		warnings = append(warnings, config.Warning{Position: at, Text: "allow_non_tls: changes nothing without tls"})
	case f.AllowPlain && !f.HasCertificate() && (f.Verify || f.VerifyAndMap || len(f.PinnedCerts) > 0):
		warnings = append(warnings, config.Warning{Position: at,
			Text: "allow_non_tls: without a certificate for the server, clients present none, so verify and pinned_certs have no effect"})
	}
	return s, warnings, nil
}

// applyFlags applies the flags that do not write directly to a field of Settings.
func (s *settings) applyFlags() {
	if s.debugAndTrace {
		s.Log.Debug, s.Log.Trace = true, true
	}
	if s.login != (login{}) {
		s.Auth.User, s.Auth.Password, s.Auth.Token = s.login.User, s.login.Password, s.login.Token
	}
	s.applyTLSFlags()
	s.applyWebSocketFlags()
}

// monitorHost returns the listen host for monitoring.
func (s *settings) monitorHost() string { return cmp.Or(s.Monitor.Host, s.Node.Host) }

// Flag categories, in the order of the help page.
const (
	categoryServer  = "Server"
	categoryCluster = "Cluster"
	categoryLimits  = "Limits"
	categoryAuth    = "Authentication"
	categoryTLS     = "TLS"
	categoryWeb     = "WebSocket"
	categoryLogging = "Logging"
	categoryHTTP    = "Monitoring"
)

// flags returns the flags of the server, which write to s.
func (s *settings) flags() []cli.Flag {
	size := func(n *int) cli.Generic { return cmdline.Size(n, math.MaxInt32) }
	// Credentials in the file override the environment, which may be meant for the client commands.
	environment := func(name string) []string {
		if s.HasAuth() {
			return nil
		}
		return []string{name}
	}
	o := &s.Node
	return slices.Concat([]cli.Flag{
		&cli.StringFlag{Category: categoryServer, Name: "config", Aliases: []string{"c"},
			Usage: "read settings from `FILE`, in the format of nats-server; flags override it", Value: s.configFile, Destination: &s.configFile},
		&cli.BoolFlag{Category: categoryServer, Name: "t",
			Usage: "check the configuration and exit", Destination: &s.test},
		&cli.BoolFlag{Category: categoryServer, Name: "ignore_unsupported",
			Usage: "warn about unsupported settings instead of refusing to start", Destination: &s.ignoreUnsupported},
		&cli.StringFlag{Category: categoryServer, Name: "addr", Aliases: []string{"a", "net"},
			Usage: "listen on this `HOST`", Value: o.Host, Destination: &o.Host},
		&cli.GenericFlag{Category: categoryServer, Name: "port", Aliases: []string{"p"},
			Usage: "listen on this `PORT`; -1 picks a free port", Value: portValue{&o.Port, node.DefaultPort}},
		&cli.StringFlag{Category: categoryServer, Name: "name", Aliases: []string{"n", "server_name"},
			Usage: "`NAME` of this server", DefaultText: "host name and port", Value: o.ServerName, Destination: &o.ServerName},
		&cli.StringFlag{Category: categoryServer, Name: "client_advertise",
			Usage: "advertise this `HOST:PORT` to clients", Value: o.ClientAdvertise, Destination: &o.ClientAdvertise},
		&cli.StringFlag{Category: categoryServer, Name: "pid", Aliases: []string{"P"},
			Usage: "write the process ID to `FILE`", Value: s.PIDFile, Destination: &s.PIDFile},
		&cli.StringFlag{Category: categoryServer, Name: "ports_file_dir",
			Usage: "write all listen URLs as JSON to NAME_PID.ports in `DIR`", Value: s.PortsDir, Destination: &s.PortsDir},
		&cli.StringFlag{Category: categoryServer, Name: "admin_socket",
			Usage: "accept commands such as shoal drain on the Unix socket `PATH`, which only this user can access; off disables " +
				"it",
			DefaultText: "PORT.sock in a private directory", Value: s.AdminSocket, Destination: &s.AdminSocket},
		&cli.StringFlag{Category: categoryServer, Name: "take_over",
			Usage: "take over the connections of the server at this admin `SOCKET`; start as usual if none runs", Destination: &s.takeOver},
		&cli.GenericFlag{Category: categoryServer, Name: "relay_time",
			Usage:       "maximum `TIME` that the old process relays TLS and WebSocket connections after an upgrade",
			DefaultText: "24h", Value: cmdline.Duration(&s.RelayTime)},
		&cli.BoolFlag{Category: categoryServer, Name: "no_header_support",
			Usage: "disable message headers", Value: o.NoHeaders, Destination: &o.NoHeaders},
		&cli.StringFlag{Category: categoryServer, Name: "signal", Aliases: []string{"sl"},
			Usage: "signal a running server: stop (kill), quit, term, ldm (lame duck mode), reload (configuration) or reopen " +
				"(log file); PID may be a pid file, or * for all servers, `CMD[=PID]`",
			Destination: &s.signal},
	}, s.streamFlags(), clusterFlags(s), gossipFlags(s), []cli.Flag{
		&cli.GenericFlag{Category: categoryLimits, Name: "max_connections",
			Usage: "maximum number of clients; -1 refuses all, `N`",
			Value: cmdline.NonzeroInt(&o.MaxConnections, -1, math.MaxInt32, "0 is not a valid limit, use -1 to refuse all clients")},
		&cli.GenericFlag{Category: categoryLimits, Name: "max_subscriptions",
			Usage: "maximum subscriptions per client, `N`", DefaultText: "no limit",
			Value: cmdline.Int(&o.MaxSubscriptions, 0, math.MaxInt32)},
		&cli.GenericFlag{Category: categoryLimits, Name: "max_subscription_tokens",
			Usage: "maximum tokens in a subscribed subject, `N`", DefaultText: "no limit",
			Value: cmdline.Int(&o.MaxSubscriptionTokens, 0, 255)},
		&cli.GenericFlag{Category: categoryLimits, Name: "max_control_line",
			Usage: "maximum length of a protocol line, `SIZE`", Value: size(&o.MaxControlLine)},
		&cli.GenericFlag{Category: categoryLimits, Name: "max_payload",
			Usage: "maximum `SIZE` of a message with headers", Value: size(&o.MaxPayload)},
		&cli.GenericFlag{Category: categoryLimits, Name: "max_pending",
			Usage: "maximum `SIZE` buffered for one client", Value: size(&o.MaxPending)},
		&cli.GenericFlag{Category: categoryLimits, Name: "pending_budget",
			Usage: "maximum `SIZE` buffered for all clients together", DefaultText: "a quarter of the memory, 1GB at most",
			Value: cmdline.Size(&o.PendingBudget, math.MaxInt)},
		&cli.GenericFlag{Category: categoryLimits, Name: "write_deadline",
			Usage: "timeout for a blocked write, `TIME`", Value: cmdline.Duration(&o.WriteDeadline)},
		&cli.GenericFlag{Category: categoryLimits, Name: "ping_interval",
			Usage: "`TIME` between pings to an idle client", Value: cmdline.Duration(&o.PingInterval)},
		&cli.GenericFlag{Category: categoryLimits, Name: "ping_max",
			Usage: "close a connection after `N` unanswered pings", Value: cmdline.Int(&o.MaxPingsOut, 1, math.MaxInt32)},
		&cli.BoolFlag{Category: categoryLimits, Name: "no_fast_producer_stall",
			Usage: "drop messages for a slow consumer instead of pausing the publisher",
			Value: o.NoFastProducerStall, Destination: &o.NoFastProducerStall},

		&cli.StringFlag{Category: categoryAuth, Name: "user", EnvVars: environment("SHOAL_USER"),
			Usage: "require this user `NAME` from clients", Destination: &s.login.User},
		&cli.StringFlag{Category: categoryAuth, Name: "pass", EnvVars: environment("SHOAL_PASS"),
			Usage: "`PASSWORD` of --user, or its bcrypt hash", Destination: &s.login.Password},
		&cli.StringFlag{Category: categoryAuth, Name: "auth", EnvVars: environment("SHOAL_AUTH"),
			Usage: "require this `TOKEN` from clients; may be a bcrypt hash", Destination: &s.login.Token},
		&cli.GenericFlag{Category: categoryAuth, Name: "auth_timeout",
			Usage: "timeout for a client's login, `TIME`", DefaultText: node.DefaultAuthTimeout.String(), Value: cmdline.Duration(&o.AuthTimeout)},
	}, s.systemUser.flags(), s.tlsFlags(), s.webSocketFlags(), []cli.Flag{
		&cli.StringFlag{Category: categoryLogging, Name: "log", Aliases: []string{"l"},
			Usage: "append the log to `FILE`", DefaultText: "standard error", Value: s.Log.File, Destination: &s.Log.File},
		&cli.GenericFlag{Category: categoryLogging, Name: "log_size_limit",
			Usage: "rotate the log file at this `SIZE`", DefaultText: "never", Value: cmdline.Size(&s.Log.SizeLimit, math.MaxInt)},
		&cli.BoolFlag{Category: categoryLogging, Name: "syslog", Aliases: []string{"s"},
			Usage: "log to the local syslog", Value: s.Log.Syslog, Destination: &s.Log.Syslog},
		&cli.GenericFlag{Category: categoryLogging, Name: "remote_syslog", Aliases: []string{"r"},
			Usage: "log to the syslog at this `URL`, udp://host:514, tcp://host:514 or unixgram:///path", Value: syslogValue{&s.Log.RemoteSyslog}},
		&cli.StringFlag{Category: categoryLogging, Name: "log_format",
			Usage: "text or json, `FORMAT`", Value: s.Log.Format, Destination: &s.Log.Format},
		&cli.BoolFlag{Category: categoryLogging, Name: "logtime", Aliases: []string{"T"},
			Usage: "begin lines with date and time", Value: s.Log.Time, Destination: &s.Log.Time},
		&cli.BoolFlag{Category: categoryLogging, Name: "logtime_utc",
			Usage: "log times in UTC instead of local time", Value: s.Log.UTC, Destination: &s.Log.UTC},
		&cli.BoolFlag{Category: categoryLogging, Name: "debug", Aliases: []string{"D"},
			Usage: "log debug messages", Value: s.Log.Debug, Destination: &s.Log.Debug},
		&cli.BoolFlag{Category: categoryLogging, Name: "trace", Aliases: []string{"V", "VV"},
			Usage: "log the protocol, line by line", Value: s.Log.Trace, Destination: &s.Log.Trace},
		&cli.BoolFlag{Category: categoryLogging, Name: "DV", Aliases: []string{"DVV"},
			Usage: "same as --debug --trace", Destination: &s.debugAndTrace},
		&cli.GenericFlag{Category: categoryLogging, Name: "max_traced_msg_len",
			Usage: "trace at most `N` bytes of each message", DefaultText: "all",
			Value: cmdline.Int(&o.MaxTracedPayload, 0, math.MaxInt32)},

		&cli.GenericFlag{Category: categoryHTTP, Name: "http_port", Aliases: []string{"m"},
			Usage:       "serve the dashboard, metrics and health on this `PORT` over HTTP; 0 is off",
			DefaultText: "8222, on localhost only", Value: monitorPortValue{&s.Monitor, &s.Monitor.Port}},
		&cli.GenericFlag{Category: categoryHTTP, Name: "https_port", Aliases: []string{"ms"},
			Usage: "like --http_port, but over HTTPS, `PORT`", DefaultText: "off", Value: monitorPortValue{&s.Monitor, &s.Monitor.HTTPSPort}},
		&cli.BoolFlag{Category: categoryHTTP, Name: "http_api",
			Usage: "serve /pub, /sub and /request also with users and to other machines; --http_api=false turns them off"},
		&cli.GenericFlag{Category: categoryHTTP, Name: "http_origins",
			Usage: "web origins that may read the monitoring pages, such as https://example.com, separated by commas; * allows " +
				"all, `ORIGINS`",
			DefaultText: "none", Value: originsValue{&s.HTTPOrigins, new(bool)}},
		&cli.GenericFlag{Category: categoryHTTP, Name: "max_closed_clients",
			Usage: "remember `N` closed connections; -1 disables this",
			Value: cmdline.NonzeroInt(&o.MaxClosedClients, -1, math.MaxInt32, "use -1 to remember none")},
		&cli.GenericFlag{Category: categoryHTTP, Name: "profile",
			Usage: "serve Go's profiles on 127.0.0.1:`PORT`", DefaultText: "off", Value: portValue{port: &s.ProfilePort}},
	})
}

// login holds the client credentials from the flags. They replace the single user or token in the
// configuration file.
type login struct{ User, Password, Token string }

// authenticator returns the client authenticator, or nil if authentication is off.
func (s *settings) authenticator() (node.Authenticator, error) {
	switch a := s.login; {
	case !s.HasAuth():
		return nil, nil
	case a == login{}:
		return auth.New(s.Auth)
	case a.Token != "" && (a.User != "" || a.Password != ""):
		return nil, errors.New("--auth: a token replaces --user and --pass, use either")
	case a.Password != "" && a.User == "":
		return nil, errors.New("--pass: needs --user as well")
	case a.User != "" && a.Password == "":
		return nil, errors.New("--user: needs --pass as well")
	}
	name, what := "--pass", "password"
	if s.Auth.Token != "" {
		name, what = "--auth", "token"
	}
	if err := auth.CheckSecret(cmp.Or(s.Auth.Token, s.Auth.Password)); err != nil {
		return nil, fmt.Errorf("%s: the %s %w, quote it so that the shell does not expand $", name, what, err)
	}
	return auth.New(s.Auth)
}

// withSource rewrites an error that starts with an option name to show where the option was set: a file
// position or a flag.
func (s *settings) withSource(err error) error {
	name, text, ok := strings.Cut(err.Error(), ": ")
	if web, ok := strings.CutPrefix(name, "websocket "); ok {
		if _, found := s.Position(name); !found {
			name = webSocketFlag(web)
		}
	}
	option := strings.TrimLeft(name, "-")
	at, found := s.Position(option)
	switch {
	case !ok, !found && (option != name || strings.Contains(name, " ") || name == strings.ToUpper(name)):
		return err
	case found:
		return fmt.Errorf("%s: %s: %s", at, option, text)
	}
	return fmt.Errorf("%s: %s", usage.Dashed(name), text)
}
