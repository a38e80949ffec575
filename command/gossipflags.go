package command

import (
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"github.com/urfave/cli/v2"

	"shoal/membership"
	"shoal/node/config"
)

// gossipKeyVariable is the environment variable that can replace the key file. It holds comma-separated keys.
const gossipKeyVariable = "SHOAL_GOSSIP_KEY"

// gossipFlags returns the server's gossip flags.
func gossipFlags(s *settings) []cli.Flag {
	c := &s.Node.Cluster
	return []cli.Flag{
		&cli.GenericFlag{Category: categoryCluster, Name: "join",
			Usage: "find the servers of the cluster through these `ADDRS`, separated by commas: host, host:port or " +
				"srv://name; one that runs is enough",
			Value: joinValue{&c.Join, new(bool)}},
		&cli.GenericFlag{Category: categoryCluster, Name: "gossip_profile",
			Usage: "`PROFILE` of the network: local, lan or wan", Value: profileValue{&c.GossipProfile}},
		&cli.StringFlag{Category: categoryCluster, Name: "gossip_key",
			Usage: "encrypt gossip with the keys in this `FILE`, one per line, the first in use, the others understood; " +
				"shoal keys generate makes one [$" + gossipKeyVariable + " has keys]",
			DefaultText: "a key made from the password in --cluster",
			Value:       s.GossipKeyFile, Destination: &s.GossipKeyFile},
		&cli.BoolFlag{Category: categoryCluster, Name: "insecure_gossip",
			Usage: "gossip with other machines although there is neither a password in --cluster nor a gossip key",
			Value: c.InsecureGossip, Destination: &c.InsecureGossip},
		&cli.StringFlag{Category: categoryCluster, Name: "state_dir",
			Usage: "remember the other servers in this `DIR`, to find them without --join", Value: c.StateDir, Destination: &c.StateDir},
		&cli.BoolFlag{Category: categoryCluster, Name: "no_gossip",
			Usage: "find other servers by routes alone", Value: c.NoGossip, Destination: &c.NoGossip},
	}
}

// joinValue holds the addresses of --join. The flag is repeatable and replaces the addresses in the
// configuration file.
type joinValue struct {
	addrs *[]string
	given *bool
}

func (v joinValue) Set(text string) error {
	if strings.Trim(text, ", ") == "" {
		// An unset variable in a script must not start a standalone server.
		return errors.New("names no server, write host or host:6222")
	}
	return appendList(text, v.addrs, v.given, func(one string) (string, error) { return one, config.CheckJoin(one) })
}

func (v joinValue) String() string {
	if v.addrs == nil {
		return ""
	}
	return strings.Join(*v.addrs, ",")
}

// profileValue is a flag value for a gossip profile.
type profileValue struct{ profile *membership.Profile }

func (v profileValue) Set(text string) error {
	p, err := membership.ParseProfile(text)
	if err != nil {
		return fmt.Errorf("%q is not a profile, use local, lan or wan", text)
	}
	*v.profile = p
	return nil
}

func (v profileValue) String() string {
	if v.profile == nil {
		return ""
	}
	return v.profile.String()
}

// gossipKeys returns the gossip keys from the key file, or else from the environment.
func (s *settings) gossipKeys(log *slog.Logger) ([][]byte, error) {
	name, text := "gossip_key", ""
	switch file := s.GossipKeyFile; {
	case file != "":
		if s.Node.Cluster.Port == 0 {
			return nil, errors.New("gossip_key: needs --cluster as well, alone there is nobody to gossip with")
		}
		var err error
		if text, err = readPrivate(file, "the gossip keys", log); err != nil {
			if _, keyErr := parseKey(file); keyErr == nil {
				return nil, errors.New("gossip_key: takes the name of a file, not a key: everybody on this machine may " +
					"see arguments")
			}
			return nil, fmt.Errorf("gossip_key: %w", err)
		}
	default:
		name, text = gossipKeyVariable, os.Getenv(gossipKeyVariable)
		if text == "" || s.Node.Cluster.Port == 0 {
			return nil, nil // the variable may be meant for other servers
		}
	}
	keys, err := parseKeys(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return keys, nil
}

// writeKeys replaces the gossip keys in a file atomically.
func writeKeys(path string, keys [][]byte) error {
	if real, err := filepath.EvalSymlinks(path); err == nil {
		path = real
	}
	file, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".*") // with mode 0600
	if err != nil {
		return fmt.Errorf("cannot write beside %s: %w", path, cause(err))
	}
	for _, key := range keys {
		if err == nil {
			_, err = fmt.Fprintln(file, base64.StdEncoding.EncodeToString(key))
		}
	}
	if err == nil {
		err = file.Sync()
	}
	if err = errors.Join(err, file.Close()); err == nil {
		err = os.Rename(file.Name(), path)
	}
	if err != nil {
		os.Remove(file.Name())
		return fmt.Errorf("cannot write %s: %w", path, cause(err))
	}
	return nil
}

// parseKeys parses gossip keys separated by newlines or commas. Its errors never contain a key.
func parseKeys(text string) ([][]byte, error) {
	var keys [][]byte
	for i, line := range strings.FieldsFunc(text, func(r rune) bool { return r == '\n' || r == ',' }) {
		if line = strings.TrimSpace(line); line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		key, err := parseKey(line)
		if err != nil {
			return nil, fmt.Errorf("key %d %w", i+1, err)
		}
		keys = append(keys, key)
	}
	if len(keys) == 0 {
		return nil, errors.New("has no key, shoal keys generate makes one")
	}
	return keys, nil
}

func parseKey(text string) ([]byte, error) {
	key, err := base64.StdEncoding.DecodeString(text)
	if err != nil {
		return nil, errors.New("is not base64, shoal keys generate makes one that is")
	}
	switch len(key) {
	case 16, 24, 32:
		return key, nil
	}
	return nil, fmt.Errorf("is %d bytes long, use 16, 24 or 32; shoal keys generate makes one", len(key))
}

// openStateDir creates the state directory and checks that it is writable.
func openStateDir(dir string) error {
	if dir == "" {
		return nil
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("--state_dir: cannot make %s: %w", dir, cause(err))
	}
	probe, err := os.CreateTemp(dir, ".probe.*")
	if err != nil {
		return fmt.Errorf("--state_dir: cannot write to %s: %w", dir, cause(err))
	}
	probe.Close()
	if err := os.Remove(probe.Name()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("--state_dir: cannot remove from %s: %w", dir, cause(err))
	}
	return nil
}
