package command

import (
	"cmp"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"shoal/command/console"
	"shoal/command/secrets"
	"shoal/node"
	"shoal/node/auth"
	"shoal/node/config"
)

// clusterUser is the default user name for a cluster with a password file.
const clusterUser = "cluster"

// prepareCluster completes the cluster options from the invitation, the password file and the gossip keys. If
// clustering is requested without a cluster port, it uses the default port on the client host.
func (s *settings) prepareCluster(log *slog.Logger) error {
	invited, source, err := s.invitation()
	if err != nil {
		return fmt.Errorf("%s: %w", source, err)
	}
	c := &s.Node.Cluster
	if c.Port == 0 && (invited != nil || len(c.Join) > 0 || s.ClusterPassFile != "") {
		c.Host, c.Port = s.Node.Host, node.DefaultClusterPort
	}
	if s.ClusterPassFile != "" {
		fresh := rand.Text() // 130 bits
		if invited != nil {
			fresh = invited.Password
		}
		if err := s.readClusterPassword(fresh, log); err != nil {
			return fmt.Errorf("cluster_pass_file: %w", err)
		}
		if c.User == "" && invited == nil {
			c.User = clusterUser
		}
	}
	if invited != nil {
		if err := s.applyInvitation(invited); err != nil {
			return fmt.Errorf("%s: %w", source, err)
		}
	}
	if c.User != "" && c.Password == "" && (s.ClusterTLS == nil || !s.ClusterTLS.VerifyAndMap) {
		return errors.New("cluster: names a user but no password, write nats://USER:PASSWORD@host or add --cluster_pass_file")
	}
	if c.GossipKeys, err = s.gossipKeys(log); err == nil && c.GossipKeys == nil && invited != nil {
		c.GossipKeys = invited.Keys
	}
	return err
}

// readClusterPassword reads the cluster password from its file. If the file does not exist, it uses fresh and
// creates the file, except with -t.
func (s *settings) readClusterPassword(fresh string, log *slog.Logger) (err error) {
	c, file := &s.Node.Cluster, s.ClusterPassFile
	if c.Password != "" {
		return errors.New("--cluster has a password as well, leave one of them out")
	}
	if _, err := os.Stat(file); errors.Is(err, os.ErrNotExist) {
		switch {
		case mayBePassword(file):
			return errors.New("takes the name of a file, but this file does not exist; to create it, write ./ before the name")
		case s.succeeds:
			return fmt.Errorf("%s does not exist, and an upgrade does not create a new password", file)
		case s.test:
			c.Password = fresh
			return nil
		}
		made, err := secrets.CreateFile(file, fresh)
		if err != nil {
			return err
		}
		if made {
			log.Info("Wrote the cluster password to a new file; use shoal invite to add servers", "file", file)
		}
	}
	if c.Password, err = secrets.ReadFile(file, "the cluster password", log); err != nil {
		return err
	}
	if err := auth.CheckSecret(c.Password); err != nil {
		return fmt.Errorf("the password in %s %w", file, err)
	}
	return nil
}

// mayBePassword reports whether a file name looks like a password that was passed by mistake. Generated
// passwords use the base64 alphabet, which has no dot.
func mayBePassword(file string) bool { return !filepath.IsAbs(file) && !strings.Contains(file, ".") }

// invitation returns the server's invitation, or nil, and the name of the flag or variable that supplied it.
func (s *settings) invitation() (i *secrets.Invitation, source string, err error) {
	value, source := s.invite, "invite"
	if value == "" {
		var set bool
		if value, set = os.LookupEnv(secrets.InviteVariable); !set {
			return nil, "", nil
		}
		source = secrets.InviteVariable
	}
	if value == "" {
		// An unset variable in a script must not start a separate cluster.
		return nil, source, errors.New("is empty, unset it to start a new cluster")
	}
	token := secrets.FindToken(value)
	if !config.IsInvitation(token) {
		file, err := os.Open(value)
		if err != nil {
			// Do not print the value: it may be a token that lost its prefix.
			return nil, source, fmt.Errorf("is neither an invitation, which begins with %s, nor the name of a file that can be read: %w",
				secrets.TokenPrefix, console.Cause(err))
		}
		defer file.Close()
		if token, err = secrets.ReadToken(file); err != nil {
			return nil, source, err
		}
	}
	i, err = secrets.ParseInvitation(token)
	return i, source, err
}

// pipedInvitation reads the token from standard input if the invitation is "-". The caller keeps it for
// reloads, because standard input can be read only once.
func (s *settings) pipedInvitation(stdin io.Reader) (token string, err error) {
	if cmp.Or(s.invite, os.Getenv(secrets.InviteVariable)) != "-" {
		return "", nil
	}
	if token, err = secrets.ReadToken(stdin); err != nil {
		return "", fmt.Errorf("--invite: %w", err)
	}
	return token, nil
}

// applyInvitation copies an invitation into the cluster options. It returns an error if they conflict.
func (s *settings) applyInvitation(i *secrets.Invitation) error {
	c := &s.Node.Cluster
	switch {
	case c.Password != "" && c.Password != i.Password && s.ClusterPassFile != "":
		return fmt.Errorf("is for a cluster whose password differs from the one in %s, remove that file to join it", s.ClusterPassFile)
	case c.Password != "" && c.Password != i.Password:
		return errors.New("is for a cluster whose password differs from --cluster, leave one of them out")
	case c.User != "" && c.User != i.User:
		return errors.New("is for a cluster whose user differs from --cluster, leave one of them out")
	case c.Name != "" && i.Cluster != "" && c.Name != i.Cluster:
		return fmt.Errorf("is for the cluster %q, and --cluster_name is %q, leave one of them out", i.Cluster, c.Name)
	}
	c.User, c.Password = i.User, i.Password
	if c.Name == "" {
		c.Name = i.Cluster
	}
	c.NoGossip = c.NoGossip || i.NoGossip
	for _, addr := range i.Addrs {
		switch {
		case c.NoGossip:
			c.Routes = append(c.Routes, &url.URL{Scheme: "nats", Host: addr})
		case !slices.Contains(c.Join, addr):
			c.Join = append(c.Join, addr)
		}
	}
	return nil
}
