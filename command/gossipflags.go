package command

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"

	"github.com/urfave/cli/v2"

	"shoal/command/cmdline"
	"shoal/command/console"
	"shoal/command/secrets"
	"shoal/membership"
	"shoal/node/config"
)

// gossipFlags returns the server's gossip flags.
func gossipFlags(s *settings) []cli.Flag {
	c := &s.Node.Cluster
	return []cli.Flag{
		&cli.GenericFlag{Category: categoryCluster, Name: "join",
			Usage: "join the cluster through these `ADDRS`, separated by commas: host, host:port or srv://name; one running " +
				"server is enough",
			Value: cmdline.JoinAddrs(&c.Join, config.CheckJoin)},
		&cli.GenericFlag{Category: categoryCluster, Name: "gossip_profile",
			Usage: "gossip timing for the network: local, lan or wan, `PROFILE`", Value: profileValue{&c.GossipProfile}},
		&cli.StringFlag{Category: categoryCluster, Name: "gossip_key",
			Usage: "encrypt gossip with the keys in this `FILE`, one per line; the first encrypts, all decrypt; " +
				"shoal keys generate makes one [$" + secrets.GossipKeyVariable + " holds keys]",
			DefaultText: "derived from the cluster password",
			Value:       s.GossipKeyFile, Destination: &s.GossipKeyFile},
		&cli.BoolFlag{Category: categoryCluster, Name: "insecure_gossip",
			Usage: "allow gossip with other machines without a cluster password or gossip key",
			Value: c.InsecureGossip, Destination: &c.InsecureGossip},
		&cli.StringFlag{Category: categoryCluster, Name: "state_dir",
			Usage: "remember the other servers in this `DIR`, to find them without --join", Value: c.StateDir, Destination: &c.StateDir},
		&cli.BoolFlag{Category: categoryCluster, Name: "no_gossip",
			Usage: "disable gossip; discover servers only through routes", Value: c.NoGossip, Destination: &c.NoGossip},
	}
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
			return nil, errors.New("gossip_key: needs --cluster as well, a standalone server does not gossip")
		}
		var err error
		if text, err = secrets.ReadRawFile(file, "the gossip keys", log); err != nil {
			if _, keyErr := secrets.ParseKey(file); keyErr == nil {
				return nil, errors.New("gossip_key: takes the name of a file, not a key: other users can see arguments")
			}
			return nil, fmt.Errorf("gossip_key: %w", err)
		}
	default:
		name, text = secrets.GossipKeyVariable, os.Getenv(secrets.GossipKeyVariable)
		if text == "" || s.Node.Cluster.Port == 0 {
			return nil, nil // the variable may be meant for other servers
		}
	}
	keys, err := secrets.ParseKeys(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return keys, nil
}

// openStateDir creates the state directory and checks that it is writable.
func openStateDir(dir string) error {
	if dir == "" {
		return nil
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("--state_dir: cannot create %s: %w", dir, console.Cause(err))
	}
	probe, err := os.CreateTemp(dir, ".probe.*")
	if err != nil {
		return fmt.Errorf("--state_dir: cannot write to %s: %w", dir, console.Cause(err))
	}
	probe.Close()
	if err := os.Remove(probe.Name()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("--state_dir: cannot remove from %s: %w", dir, console.Cause(err))
	}
	return nil
}
