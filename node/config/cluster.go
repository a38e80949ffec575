package config

import (
	"strings"
	"time"

	"shoal/membership"
	"shoal/node"
	"shoal/node/config/errtext"
)

// cluster reads the cluster block.
func (b *block) cluster(s *Settings) {
	v := b.take("cluster")
	if v == nil {
		return
	}
	c := b.block(v, "cluster")
	o := &s.Node.Cluster
	if o.Port == 0 {
		o.Host, o.Port = node.DefaultHost, node.DefaultClusterPort // even an empty block enables clustering
	}
	c.address(&o.Host, &o.Port, 0)
	c.text(&o.Name, "name")
	c.checkNoSpaces("name", o.Name)
	c.text(&o.Advertise, "advertise", "cluster_advertise")
	c.flag(&o.NoAdvertise, "no_advertise")
	c.routes(o)
	c.join(o)
	c.gossip(s)
	c.limit(&o.ConnectRetries, "connect_retries")
	c.limit(&o.PoolSize, "pool_size")
	c.compression(o)
	c.duration(&o.PingInterval, false, "ping_interval")
	if o.PingInterval > node.DefaultRoutePing {
		c.warnf(s.keys["cluster.ping_interval"], "cluster.ping_interval: %v exceeds the maximum of %v", o.PingInterval, node.DefaultRoutePing)
		o.PingInterval = node.DefaultRoutePing
	}
	c.number(&o.MaxPingsOut, 1, maxNumber, "ping_max")
	c.duration(&o.WriteDeadline, false, "write_deadline")
	c.duration(&o.ReadyTimeout, false, "ready_timeout")
	s.ClusterTLS = c.tlsFiles("tls")
	c.routePermissions(o, "permissions")
	c.clusterAuthorization(s)

	c.writeTimeout()
	c.noEffect("shoal always uses backoff", "connect_backoff")
	c.noEffect("all accounts share the connections", "accounts")
	c.done()
	if o.Port == 0 {
		c.warnf(v.at, "cluster: port 0 disables clustering; leave the port out for %d", node.DefaultClusterPort)
		*o, s.ClusterTLS, s.ClusterPassFile, s.GossipKeyFile = Default().Node.Cluster, nil, "", ""
	}
}

func (b *block) checkNoSpaces(name, text string) {
	if strings.ContainsAny(text, " \t\r\n") {
		b.fail(b.settings.keys[b.path+name], name, "%q contains whitespace", text)
	}
}

func (b *block) routes(o *node.ClusterOptions) {
	texts, _ := b.texts("routes")
	seen := make(map[string]bool)
	for _, text := range texts {
		u, err := RouteURL(text)
		switch {
		case err != nil:
			b.fail(b.settings.keys[b.path+"routes"], "routes", "%v", err)
		case seen[u.String()]:
			b.warnf(b.settings.keys[b.path+"routes"], "%sroutes: %s is listed twice", b.path, errtext.RedactURL(text))
		default:
			seen[u.String()] = true
			o.Routes = append(o.Routes, u)
		}
	}
}

func (b *block) join(o *node.ClusterOptions) {
	texts, _ := b.texts("join")
	for _, text := range texts {
		if err := CheckJoin(text); err != nil {
			b.fail(b.settings.keys[b.path+"join"], "join", "%v", err)
		}
	}
	o.Join = texts
}

// gossip reads the gossip block, or a boolean that enables or disables gossip.
func (b *block) gossip(s *Settings) {
	v := b.take("gossip")
	if v == nil {
		return
	}
	o := &s.Node.Cluster
	if on, ok := v.data.(bool); ok {
		o.NoGossip = !on
		return
	}
	g := b.block(v, "cluster.gossip")
	if v := g.take("profile"); v != nil {
		if name, ok := g.textOf(v, "profile"); ok {
			p, err := membership.ParseProfile(name)
			if err != nil {
				g.fail(v.at, "profile", "%q is not a profile, use local, lan or wan", name)
			}
			o.GossipProfile = p
		}
	}
	g.text(&s.GossipKeyFile, "key_file")
	g.text(&o.StateDir, "state_dir")
	g.flag(&o.InsecureGossip, "insecure")
	g.done()
}

// compression reads a mode, alone or in a block.
func (b *block) compression(o *node.ClusterOptions) {
	v := b.take("compression")
	if v == nil {
		return
	}
	if _, ok := v.data.([]entry); ok {
		c := b.block(v, "cluster.compression")
		c.unsupported("thresholds, it measures what compression gains", "rtt_thresholds", "thresholds", "rtts", "rtt")
		v = c.take("mode")
		c.done()
		if v == nil {
			return
		}
	}
	switch mode := v.data.(type) {
	case bool:
		o.Compression = node.CompressionOff
		if mode {
			o.Compression = node.CompressionFast
		}
	case string:
		mode = strings.ToLower(mode)
		switch mode {
		case "on", "enabled", "true":
			mode = node.CompressionFast
		case "disabled", "false":
			mode = node.CompressionOff
		case "auto":
			mode = node.CompressionAuto
		case "fast", "better", "best":
			mode = "s2_" + mode
		}
		o.Compression = mode
	default:
		b.wrongType(v, "compression", "a mode, such as s2_auto")
	}
}

// clusterAuthorization reads the credentials that peers must present.
func (b *block) clusterAuthorization(s *Settings) {
	v := b.take("authorization")
	if v == nil {
		return
	}
	o := &s.Node.Cluster
	a := b.block(v, "cluster.authorization")
	a.text(&o.User, "user", "username")
	a.secret(&o.Password, "password", "pass")
	a.text(&s.ClusterPassFile, "password_file")
	a.duration(&o.AuthTimeout, true, "timeout")
	a.unsupported("tokens for other servers, use user and password", "token")
	a.unsupported("several users for other servers, use user and password", "users")
	if a.has("permissions", "default_permissions", "default_permission") {
		b.warnf(v.at, "cluster.authorization: permissions belong in cluster.permissions, which takes precedence")
		inner := *o
		if a.routePermissions(&inner, "permissions", "default_permissions", "default_permission"); o.Permissions == nil {
			o.Permissions = inner.Permissions
		}
	}
	a.unsupported("callouts", "auth_callout", "auth_hook")
	a.unsupported("trusted proxies", "proxy_required")
	a.done()
	mapped := o.User != "" && s.ClusterTLS != nil && s.ClusterTLS.VerifyAndMap // certificates identify the user, so no password is needed
	switch hasPassword := a.has("password", "pass"); {
	case s.ClusterPassFile != "" && hasPassword:
		a.errorf(v.at, "cluster.authorization: has both password and password_file, leave one of them out")
	case s.ClusterPassFile != "" || mapped: // a password file has a default user
	case (o.User == "") == hasPassword:
		a.errorf(v.at, "cluster.authorization: needs both a user and a password, or neither")
	}
}

// routePermissions reads the import and export permissions of routes.
func (b *block) routePermissions(o *node.ClusterOptions, names ...string) {
	p := b.permissions(names...)
	switch {
	case p == nil:
	case p.Responses != nil:
		b.fail(b.settings.keys[b.path+names[0]], names[0], "allow_responses does not apply to routes")
	default:
		o.Permissions = &node.RoutePermissions{Import: p.Publish, Export: p.Subscribe}
	}
}

// longTimeout is the authentication timeout above which a value is probably a mistake.
const longTimeout = time.Minute
