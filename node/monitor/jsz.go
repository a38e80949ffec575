package monitor

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"shoal/node/jetstream"
	"shoal/streams/api"
	"shoal/streams/cluster"
)

// defaultJszLimit is the default number of accounts in /jsz.
const defaultJszLimit = 1024

// JszOptions are the parameters of /jsz. Each level of detail includes the levels above it.
type JszOptions struct {
	Account         string `json:"account,omitempty"`
	Accounts        bool   `json:"accounts,omitempty"`
	Streams         bool   `json:"streams,omitempty"`
	Consumers       bool   `json:"consumer,omitempty"`
	DirectConsumers bool   `json:"direct_consumer,omitempty"`
	// Config adds the configurations of the listed streams and consumers.
	Config bool `json:"config,omitempty"`
	// Raft adds the numbers of streams and consumers that the server leads, and the nodes and groups of the cluster.
	Raft bool `json:"raft,omitempty"`
	// LeaderOnly asks only the leader of the catalog. StreamLeaderOnly lists only the streams that the server leads.
	LeaderOnly       bool `json:"leader_only,omitempty"`
	StreamLeaderOnly bool `json:"stream_leader_only,omitempty"`
	// Offset and Limit select a page of accounts.
	Offset int `json:"offset,omitempty"`
	Limit  int `json:"limit,omitempty"`
}

// JetStreamStats holds the usage of a server or an account.
type JetStreamStats struct {
	Memory          uint64       `json:"memory"`
	Storage         uint64       `json:"storage"`
	ReservedMemory  uint64       `json:"reserved_memory"`
	ReservedStorage uint64       `json:"reserved_storage"`
	Accounts        int          `json:"accounts"`
	HAAssets        int          `json:"ha_assets"` // raft groups, which streams and consumers share
	API             api.APIStats `json:"api"`
}

// JetStreamConfig holds the server's settings for streams.
type JetStreamConfig struct {
	MaxMemory  int64  `json:"max_memory"`
	MaxStorage int64  `json:"max_storage"`
	StoreDir   string `json:"store_dir,omitempty"`
	SyncAlways bool   `json:"sync_always,omitempty"`
	Domain     string `json:"domain,omitempty"`
	UniqueTag  string `json:"unique_tag,omitempty"`
	Strict     bool   `json:"strict,omitempty"`
}

// JetStreamVarz is the part of /varz about streams. It is empty while they are not served.
type JetStreamVarz struct {
	Config JetStreamConfig  `json:"config,omitzero"`
	Stats  JetStreamStats   `json:"stats,omitzero"`
	Meta   *MetaCluster     `json:"meta,omitempty"`
	Limits api.ServerLimits `json:"limits,omitzero"`
}

// Jsz is the response of /jsz.
type Jsz struct {
	JetStreamStats
	header
	Disabled        bool             `json:"disabled,omitempty"`
	Config          JetStreamConfig  `json:"config"`
	Limits          api.ServerLimits `json:"limits,omitzero"`
	Streams         int              `json:"streams"`
	StreamsLeader   int              `json:"streams_leader,omitempty"`
	Consumers       int              `json:"consumers"`
	ConsumersLeader int              `json:"consumers_leader,omitempty"`
	Messages        uint64           `json:"messages"`
	Bytes           uint64           `json:"bytes"`
	Meta            *MetaCluster     `json:"meta_cluster,omitempty"`
	Replication     *cluster.Report  `json:"replication,omitempty"`
	AccountDetails  []AccountDetail  `json:"account_details,omitempty"`
	Total           int              `json:"total"` // accounts
}

// AccountDetail describes the streams of an account.
type AccountDetail struct {
	Name string `json:"name"`
	ID   string `json:"id"`
	JetStreamStats
	Streams []StreamDetail `json:"stream_detail,omitempty"`
}

// StreamDetail describes a stream.
type StreamDetail struct {
	Name            string              `json:"name"`
	Created         time.Time           `json:"created"`
	Cluster         *api.ClusterInfo    `json:"cluster,omitempty"`
	Config          *api.StreamConfig   `json:"config,omitempty"`
	State           api.StreamState     `json:"state"`
	Consumers       []*api.ConsumerInfo `json:"consumer_detail,omitempty"`
	DirectConsumers []*api.ConsumerInfo `json:"direct_consumer_detail,omitempty"`
	Mirror          *api.SourceInfo     `json:"mirror,omitempty"`
	Sources         []*api.SourceInfo   `json:"sources,omitempty"`
	RaftGroup       string              `json:"stream_raft_group,omitempty"`
	ConsumerGroups  []ConsumerGroup     `json:"consumer_raft_groups,omitempty"`
}

// ConsumerGroup names the raft group of a consumer, which is that of its stream.
type ConsumerGroup struct {
	Name      string `json:"name"`
	RaftGroup string `json:"raft_group"`
}

// jetStream returns the node's service, or nil if it serves no streams.
func (m *Monitor) jetStream() *jetstream.Service {
	if js := m.source.Node().JetStream(); js != nil && js.Err() == nil {
		return js
	}
	return nil
}

func (m *Monitor) jetStreamVarz(js *jetstream.Service) JetStreamVarz {
	if js == nil {
		return JetStreamVarz{}
	}
	o, s := js.Options(), js.Summary()
	o.Limits.DefaultMaxConsumers = cmp.Or(o.Limits.DefaultMaxConsumers, api.Limits{}.MaxConsumers(&api.StreamConfig{}))
	v := JetStreamVarz{
		Config: JetStreamConfig{
			MaxMemory: o.MaxMemory, MaxStorage: o.MaxStorage, StoreDir: filepath.Join(o.StoreDir, "streams"),
			SyncAlways: true, Domain: o.Domain, UniqueTag: o.UniqueTag, Strict: !o.AllowUnknownFields,
		},
		Stats: JetStreamStats{
			Memory: s.Memory, Storage: s.Storage, ReservedMemory: s.ReservedMemory, ReservedStorage: s.ReservedStorage,
			Accounts: s.Accounts, API: s.API,
		},
		Limits: o.Limits,
	}
	if c := js.Cluster(); c != nil {
		v.addCluster(c, m.source.Node().ClusterName())
	}
	return v
}

// Jsz reports on streams and consumers. It returns an error if they do not respond.
func (m *Monitor) Jsz(o JszOptions) (Jsz, error) {
	js := m.jetStream()
	if o.LeaderOnly && !leadsCatalog(js) && m.source.Node().ClusterAddr() != nil {
		return Jsz{}, ErrNotLeader
	}
	if js == nil {
		return Jsz{header: m.header(), Disabled: true}, nil
	}
	o.Consumers = o.Consumers || o.DirectConsumers
	o.Streams = o.Streams || o.Consumers
	if o.Limit <= 0 {
		o.Limit = defaultJszLimit
	}
	accounts, err := js.Report(jetstream.ReportOptions{Account: o.Account, Consumers: o.Consumers, DirectConsumers: o.DirectConsumers})
	if err != nil {
		return Jsz{}, unavailable{err}
	}
	v := m.jetStreamVarz(js)
	z := Jsz{JetStreamStats: v.Stats, header: m.header(), Config: v.Config, Limits: v.Limits, Meta: v.Meta, Total: len(accounts)}
	for i, a := range accounts {
		for _, st := range a.Streams {
			z.Streams++
			z.Consumers += st.State.Consumers
			z.Messages += st.State.Msgs
			z.Bytes += st.State.Bytes
			if o.Raft && st.Leads {
				z.StreamsLeader++
				z.ConsumersLeader += st.State.Consumers
			}
		}
		onPage := (o.Accounts || o.Streams) && i >= o.Offset && len(z.AccountDetails) < o.Limit
		if a.Name == o.Account || o.Account == "" && onPage {
			z.AccountDetails = append(z.AccountDetails, accountDetail(&a, &o))
		}
	}
	if c := js.Cluster(); c != nil && o.Raft {
		z.Replication = new(c.Report())
	}
	return z, nil
}

// AccountJsz returns the part of /jsz about the account in o.
func (m *Monitor) AccountJsz(o JszOptions) (*AccountDetail, error) {
	o.LeaderOnly = false
	switch z, err := m.Jsz(o); {
	case err != nil:
		return nil, err
	case z.Disabled:
		return nil, errors.New("this server has no JetStream")
	case o.Account == "" || len(z.AccountDetails) == 0:
		return nil, fmt.Errorf("account %.40q not jetstream enabled", o.Account)
	default:
		return &z.AccountDetails[0], nil
	}
}

func accountDetail(a *jetstream.AccountReport, o *JszOptions) AccountDetail {
	d := AccountDetail{Name: a.Name, ID: a.Name, JetStreamStats: JetStreamStats{
		Memory: a.Info.Memory, Storage: a.Info.Storage, API: a.Info.API,
		// Tools expect the account's limits here, with -1 as the largest unsigned number.
		ReservedMemory: uint64(a.Info.Limits.MaxMemory), ReservedStorage: uint64(a.Info.Limits.MaxStorage),
	}}
	if !o.Streams {
		return d
	}
	for _, st := range a.Streams {
		if o.StreamLeaderOnly && !st.Leads {
			continue
		}
		detail := StreamDetail{
			Name: st.Config.Name, Created: st.Created, Cluster: st.Cluster, Config: &st.Config, State: st.State,
			Consumers: st.Consumers, DirectConsumers: st.DirectConsumers, Mirror: st.Mirror, Sources: st.Sources,
		}
		if o.Raft && st.Cluster != nil && st.Cluster.RaftGroup != "" {
			detail.RaftGroup = st.Cluster.RaftGroup
			for _, c := range st.Consumers {
				detail.ConsumerGroups = append(detail.ConsumerGroups, ConsumerGroup{c.Name, detail.RaftGroup})
			}
		}
		if !o.Config {
			detail.Config = nil
			for _, c := range slices.Concat(st.Consumers, st.DirectConsumers) {
				c.Config = nil
			}
		}
		d.Streams = append(d.Streams, detail)
	}
	return d
}
