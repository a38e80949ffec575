package config

import (
	"errors"
	"fmt"
	"math"
	"net"
	"net/url"
	"strconv"
	"strings"

	"shoal/node"
	"shoal/node/config/errtext"
)

// ClusterURL parses a URL of the form nats://user:password@host:port. Only the host or the port is required.
// Unlike the errors of net/url, its errors contain no password.
func ClusterURL(text string) (*url.URL, error) {
	if HasInvitation(text) {
		return nil, ErrInvitation
	}
	full := text
	if !strings.Contains(full, "://") {
		full = "nats://" + full
	}
	if HasRandomPort(full) {
		full = strings.TrimSuffix(strings.TrimSuffix(full, "/"), "-1") + anyPort
	}
	u, err := url.Parse(full)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s: is not a URL, write nats://host:%d, and in a user or password %%40 for @, %%2F for / "+
			"and so on", errtext.RedactURL(text), node.DefaultClusterPort)
	case u.Scheme != "nats" && u.Scheme != "tls" && u.Scheme != "nats-route":
		return nil, fmt.Errorf("%s: %q is not a route scheme, write nats://", errtext.RedactURL(text), u.Scheme)
	case u.Host == "":
		return nil, fmt.Errorf("%s: has neither host nor port, write nats://host:%d", errtext.RedactURL(text), node.DefaultClusterPort)
	case strings.Trim(u.Path, "/") != "" || u.RawQuery != "" || u.Fragment != "":
		return nil, fmt.Errorf("%s: has extra text after the port, write nats://host:%d", errtext.RedactURL(text), node.DefaultClusterPort)
	}
	return u, nil
}

// anyPort replaces port -1 in a URL, because net/url rejects negative ports.
const anyPort = "0"

// HasRandomPort reports whether an unparsed URL ends with port -1.
func HasRandomPort(text string) bool { return strings.HasSuffix(strings.TrimSuffix(text, "/"), ":-1") }

// ListenPort returns the port of u, or the default cluster port. u must be the result of [ClusterURL] for
// text. The port may be [node.RandomPort].
func ListenPort(u *url.URL, text string) (int, error) {
	if u.Port() == anyPort && HasRandomPort(text) {
		return node.RandomPort, nil
	}
	return portOfURL(u)
}

// portOfURL returns the port of u, or the default one.
func portOfURL(u *url.URL) (int, error) {
	if u.Port() == "" {
		return node.DefaultClusterPort, nil
	}
	port, err := strconv.Atoi(u.Port())
	if err != nil || port < 1 || port > math.MaxUint16 {
		return 0, errors.New(u.Port() + " is not a port, use 1 to 65535")
	}
	return port, nil
}

// hasHost reports whether u names a host. A number alone is a port whose host is missing.
func hasHost(u *url.URL) bool {
	_, err := strconv.Atoi(u.Hostname())
	return u.Hostname() != "" && err != nil
}

// RouteURL reads the URL of a server to connect to.
func RouteURL(text string) (*url.URL, error) {
	u, err := ClusterURL(text)
	if err != nil {
		return nil, err
	}
	if !hasHost(u) {
		return nil, fmt.Errorf("%s: has no host, write nats://host:%d", errtext.RedactURL(text), node.DefaultClusterPort)
	}
	if _, err := portOfURL(u); err != nil || HasRandomPort(text) {
		return nil, fmt.Errorf("%s: needs the port that the other server listens on, 1 to 65535", errtext.RedactURL(text))
	}
	return u, nil
}

// CheckJoin returns an error if text is not a valid join address.
func CheckJoin(text string) error {
	if HasInvitation(text) {
		return ErrInvitation
	}
	if name, ok := strings.CutPrefix(text, "srv://"); ok {
		if u, err := url.Parse(text); err != nil || name == "" || u.Host != name || u.User != nil || u.Port() != "" {
			return fmt.Errorf("%s: is not the name of a SRV record, write srv://name", errtext.RedactURL(text))
		}
		return nil
	}
	full := text
	if ip := net.ParseIP(strings.Trim(text, "[]")); ip != nil && ip.To4() == nil {
		full = "[" + ip.String() + "]" // an IPv6 address without a port may omit the brackets
	}
	u, err := ClusterURL(full)
	switch {
	case err != nil:
		return err
	case u.User != nil:
		return fmt.Errorf("%s: takes no user and password, the cluster's credentials are used", errtext.RedactURL(text))
	case !hasHost(u):
		return fmt.Errorf("%s: has no host, write host or host:%d", errtext.RedactURL(text), node.DefaultClusterPort)
	}
	if _, err := portOfURL(u); err != nil || HasRandomPort(full) || strings.HasSuffix(u.Host, ":") {
		return fmt.Errorf("%s: needs the port that the other server listens on, 1 to 65535", errtext.RedactURL(text))
	}
	return nil
}
