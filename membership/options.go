package membership

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"time"

	"github.com/hashicorp/memberlist"
)

// Options configures a [Cluster]. ID, Name, Advertise and Dial are required.
type Options struct {
	// ID is the server's ID, 56 capital letters and digits. It identifies the server in gossip. It must be
	// new at every start, so that gossip about a dead process does not affect its successor.
	ID string
	// Name is the server's display name. GeneratedName means that the name is generated rather than configured,
	// and may not be unique.
	Name          string
	GeneratedName bool
	// Cluster returns the current cluster name and whether it is configured. Two members refuse each other
	// only if their configured names differ. Gossip is blocked during the call, so it must not block or call
	// this package. If it is nil, the cluster has no name.
	Cluster func() (name string, fixed bool)
	Version string
	// The advertised addresses of this server: host:port, or ":port" for the IP address of Advertise. Client
	// and Monitor may be empty.
	Route, Client, Monitor string
	// Advertise is the advertised gossip address, for both packets and streams.
	Advertise netip.AddrPort
	Profile   Profile
	// Join lists the seeds, which can be any members of the cluster. A seed is host, host:port,
	// nats://host:port, or srv://name for the targets of an SRV record. The default port is 6222.
	Join []string
	// StateDir is the directory of the peers file, which lets a cluster form again without seeds after a
	// power failure. If it is empty, no file is kept.
	StateDir string
	// Keys are the gossip keys, each 16, 24 or 32 bytes long. The first is the primary key, which encrypts;
	// the others only decrypt. Without keys, anyone who can reach the port can read and forge gossip.
	Keys [][]byte
	// SaveKeys saves the keys, the primary key first, for the next start. It is called after the cluster has
	// changed them, and never concurrently. It may be nil.
	SaveKeys func(keys [][]byte) error
	// Packets is the UDP socket for gossip. The caller closes it after [Cluster.Close]. If it is nil, packets
	// are sent over streams.
	Packets net.PacketConn
	// Dial opens a stream to a gossip address. The server there must pass its end to [Cluster.ServeStream].
	// configured reports whether the address is a seed from Join or [Cluster.Join]; any other address may
	// come from forged gossip. If the server does not gossip with this one, the error wraps [ErrNoGossip].
	Dial func(ctx context.Context, addr string, configured bool) (net.Conn, error)
	// Answer returns the response to a query from any member, including this one, or nil for no response. It
	// is called concurrently. A response is limited to 900 bytes.
	Answer func(query, from string, body []byte) []byte
	// OnStop is called if gossip stops unexpectedly. The other members will soon consider this server dead,
	// so it should be restarted.
	OnStop func()
	// ReachedByPeers reports whether any other member is connected to the member id, which does not respond to this
	// node. A nil function counts as false.
	ReachedByPeers func(ctx context.Context, id string) bool
	// Predecessor, if set, describes the process that this one replaces in an upgrade. ID stays the same then.
	Predecessor *Snapshot
	// Logger receives messages for the operator. If it is nil, they are discarded.
	Logger *slog.Logger
}

// ErrNoGossip is returned by [Options.Dial] for a server that does not gossip with this one. Such a server is
// retried less often than an unreachable one.
var ErrNoGossip = errors.New("the server does not gossip with this one")

// check validates the options and fills in defaults.
func (o *Options) check() error {
	if !validID(o.ID) {
		return fmt.Errorf("server ID %q is not 56 capital letters and digits", o.ID)
	}
	if o.Name == "" {
		return errors.New("the server has no name")
	}
	if !o.Advertise.IsValid() || o.Advertise.Port() == 0 || o.Advertise.Addr().IsUnspecified() {
		return fmt.Errorf("gossip address %s is not reachable by other servers", o.Advertise)
	}
	o.Advertise = netip.AddrPortFrom(o.Advertise.Addr().Unmap(), o.Advertise.Port())
	if o.Dial == nil {
		return errors.New("the Dial option is required")
	}
	for i, key := range o.Keys {
		if err := memberlist.ValidateKey(key); err != nil {
			return fmt.Errorf("gossip key %d is %d bytes long; it must be 16, 24 or 32", i+1, len(key))
		}
	}
	for _, s := range o.Join {
		if _, err := parseSeed(s); err != nil {
			return err
		}
	}
	if o.Cluster == nil {
		o.Cluster = func() (string, bool) { return "", false }
	}
	if o.Answer == nil {
		o.Answer = func(string, string, []byte) []byte { return nil }
	}
	if o.ReachedByPeers == nil {
		o.ReachedByPeers = func(context.Context, string) bool { return false }
	}
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	return nil
}

// tags returns the node's initial tags.
func (o *Options) tags(now time.Time) (map[string]string, error) {
	tags := map[string]string{
		tagName: o.Name, tagVersion: o.Version, tagCluster: encodeCluster(o.Cluster()),
		tagProtocol: fmt.Sprintf("%d-%d", protocolMin, protocolMax),
		tagState:    stateLetters[Joining : Joining+1],
		tagRoute:    o.Route, tagClient: o.Client, tagMonitor: o.Monitor,
		tagBoot: encodeTime(now),
	}
	if p := o.Predecessor; p != nil {
		maps.Copy(tags, p.Tags)
	}
	if o.GeneratedName {
		tags[tagGeneratedName] = "1"
	}
	for k, v := range tags {
		if v == "" {
			delete(tags, k)
		}
	}
	if err := checkTags(tags, maxInitialTagsSize); err != nil {
		return nil, err
	}
	var m Member
	if err := decodeTags(tags, o.Advertise, &m); err != nil {
		return nil, err
	}
	return tags, nil
}
