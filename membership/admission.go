package membership

import (
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/memberlist"
	"github.com/hashicorp/serf/serf"

	"shoal/throttle"
)

// maxMembers limits the number of known members, so that an attacker cannot exhaust this node's memory.
const maxMembers = 1024

// admission decides which servers may be members. It checks every alive message, and the whole member list on
// both sides of a join, so both sides refuse a server that does not belong. It replaces serf's own delegate,
// which decodes all tags every time, although nearly all messages are repeats while many nodes start.
type admission struct {
	self    string
	cluster func() (name string, fixed bool)
	view    *view
	log     *slog.Logger
	limit   *throttle.PerKey
	refused atomic.Uint64
	handle  codec.MsgpackHandle

	mu       sync.Mutex             // guards accepted
	accepted map[string]validMember // members that passed validation, by ID
}

var (
	_ memberlist.MergeDelegate = (*admission)(nil)
	_ memberlist.AliveDelegate = (*admission)(nil)
)

// validMember is a cached result of validation. The cluster name is still compared every time, because this
// node's can change.
type validMember struct {
	meta    string // the encoded tags
	at      netip.AddrPort
	cluster string
	fixed   bool
}

// NotifyAlive implements memberlist's AliveDelegate.
func (a *admission) NotifyAlive(n *memberlist.Node) error {
	return a.NotifyMerge([]*memberlist.Node{n})
}

// NotifyMerge implements memberlist's MergeDelegate. It runs with memberlist's locks held, so it must not
// call memberlist.
func (a *admission) NotifyMerge(nodes []*memberlist.Node) error {
	known := len(a.view.members())
	unknown := 0
	for _, n := range nodes {
		if n.Name == a.self || n.State == memberlist.StateLeft {
			continue
		}
		if _, ok := a.view.member(n.Name); !ok {
			unknown++
		}
		tags, err := a.check(n)
		if err == nil && known+unknown > maxMembers {
			err = fmt.Errorf("there are %d members already", maxMembers)
		}
		if err != nil {
			kind := fieldOf(err)
			err = fmt.Errorf("%s: %w", describe(sanitize(tags[tagName]), sanitize(n.Name), n.Address()), err)
			a.refused.Add(1)
			if ok, suppressed := a.limit.AllowCounting(time.Now(), "refused "+kind); ok {
				a.log.Warn("Refused a member", "error", err, repeated(suppressed))
			}
			return err
		}
	}
	return nil
}

// fieldOf returns the first words of an error from check. They identify the invalid field.
func fieldOf(err error) string {
	words := strings.Fields(err.Error())
	if words[0] == "tag" {
		return "tag"
	}
	return strings.Join(words[:min(2, len(words))], " ")
}

// check returns an error that names the invalid field if n may not be a member. With an error it also returns
// the tags, if they could be decoded.
func (a *admission) check(n *memberlist.Node) (tags map[string]string, err error) {
	ip, ok := netip.AddrFromSlice(n.Addr)
	if !ok {
		return nil, fmt.Errorf("the address has %d bytes", len(n.Addr))
	}
	at := netip.AddrPortFrom(ip.Unmap(), n.Port)
	a.mu.Lock()
	defer a.mu.Unlock()
	v, ok := a.accepted[n.Name]
	if !ok || v.meta != string(n.Meta) || v.at != at {
		if v, tags, err = a.validate(n, at); err != nil {
			return tags, err
		}
		if len(a.accepted) >= 2*maxMembers {
			clear(a.accepted)
		}
		a.accepted[n.Name] = v
	}
	if name, fixed := a.cluster(); fixed && v.fixed && name != v.cluster {
		if tags == nil {
			tags, _ = a.tagsOf(n.Meta)
		}
		return tags, fmt.Errorf("the cluster name is %q, ours is %q", v.cluster, name)
	}
	return tags, nil
}

// validate checks the ID, the tags and the protocol range of n.
func (a *admission) validate(n *memberlist.Node, at netip.AddrPort) (v validMember, tags map[string]string, err error) {
	if tags, err = a.tagsOf(n.Meta); err != nil {
		return v, nil, err
	}
	if !validID(n.Name) {
		return v, tags, fmt.Errorf("the server ID is not 56 capital letters and digits")
	}
	m := Member{ID: n.Name}
	if err := decodeTags(tags, at, &m); err != nil {
		return v, tags, err
	}
	low, high, err := decodeRange(tags[tagProtocol])
	if err != nil {
		return v, tags, err
	}
	if high < protocolMin || low > protocolMax {
		return v, tags, fmt.Errorf("the protocol range is %d-%d, ours is %d-%d", low, high, protocolMin, protocolMax)
	}
	return validMember{string(n.Meta), at, m.Cluster, m.ClusterConfigured}, tags, nil
}

// tagsMark is the first byte of serf's encoded tags.
const tagsMark = 255

// tagsOf decodes tags as serf encodes them.
func (a *admission) tagsOf(meta []byte) (tags map[string]string, err error) {
	if len(meta) == 0 || meta[0] != tagsMark || len(meta) > memberlist.MetaMaxSize {
		return nil, errors.New("the tags are missing or malformed")
	}
	if err := codec.NewDecoderBytes(meta[1:], &a.handle).Decode(&tags); err != nil {
		return nil, errors.New("the tags cannot be decoded")
	}
	return tags, nil
}

// memberOf converts a serf member. It does not set Liveness.
func memberOf(sm *serf.Member) (Member, error) {
	at := netip.AddrPortFrom(ipOf(sm), sm.Port)
	m := Member{ID: sm.Name, Gossip: at.String()}
	err := decodeTags(sm.Tags, at, &m)
	return m, err
}

func ipOf(sm *serf.Member) netip.Addr {
	ip, _ := netip.AddrFromSlice(sm.Addr)
	return ip.Unmap()
}

// sanitize quotes and truncates untrusted text for a log line.
func sanitize(s string) string {
	if !printable(s) {
		return fmt.Sprintf("%.64q", s)
	}
	if len(s) > 64 {
		return s[:64]
	}
	return s
}
