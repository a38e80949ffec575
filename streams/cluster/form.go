package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"shoal/streams"
	"shoal/streams/api"
	"shoal/streams/catalog"
	"shoal/streams/disk"
	"shoal/streams/link"
)

const (
	foundDelay    = 200 * time.Millisecond // for further servers to appear
	foundPatience = 10 * time.Second       // with servers that do not say whether they have a cluster
)

// former makes this node a member of a cluster, and keeps it one. Only it adds and drops the catalog's replica.
type former struct {
	*Cluster
	hasJoined bool // since the start of the process

	servers    int       // number of other servers at the last step; -1 if the seeds were out of reach
	quietSince time.Time // when that number changed
	stuckSince time.Time
	logged     string
}

type joinRequest struct {
	Cluster string         `json:"cluster"`
	Joiner  catalog.Joiner `json:"joiner"`
}

func (f *former) step() {
	ctx, cancel := context.WithTimeout(f.ctx, stepTimeout)
	defer cancel()
	var err error
	if id := f.Engine().Cluster(); id == "" || f.learnDissolved(id) {
		err = f.findCluster(ctx)
	} else {
		err = f.stayMember(ctx, id)
	}
	if err == nil {
		if f.waiting.Store(nil); f.logged != "" {
			f.log.Info("Streams can be created and changed on this node now")
		}
		f.stuckSince, f.logged = time.Time{}, ""
		return
	}
	if old := f.waiting.Swap(&err); f.logged != "" && (*old).Error() != err.Error() {
		f.stuckSince = time.Now() // a further reason is logged only if it lasts
	}
	if f.stuckSince = cmp.Or(f.stuckSince, time.Now()); time.Since(f.stuckSince) >= stepTimeout && f.logged != err.Error() && f.ctx.Err() == nil {
		f.logged = err.Error()
		f.log.Warn("Streams cannot be created or changed on this node", "reason", err)
	}
}

// everybody returns all online nodes.
func (n *census) everybody() map[NodeID]*peer {
	all := map[NodeID]*peer{}
	maps.Copy(all, n.members)
	maps.Copy(all, n.strangers)
	return all
}

func (n *census) isDissolved(cluster string) bool {
	for _, nodes := range [...]map[NodeID]*peer{n.members, n.strangers} {
		for _, p := range nodes {
			if slices.Contains(p.Dissolved, cluster) {
				return true
			}
		}
	}
	return false
}

// learnDissolved reports whether this node's cluster has given way. The node then tells the others, because they
// may not see the commit before the majority has left.
func (f *former) learnDissolved(id string) bool {
	meta := fromView(f.Cluster, func(v *catalog.View) catalog.Meta { return v.Meta })
	if !meta.Dissolved && !f.census().isDissolved(id) {
		return false
	}
	f.withNotes(func(n *notes) {
		if !slices.Contains(n.dissolved, id) {
			n.dissolved = slices.Concat(n.dissolved, meta.Absorbed, []string{id})
		}
	})
	f.publishStatus()
	return true
}

// rival sums up what the nodes of another cluster say.
type rival struct {
	id      string // begins with the time of its founding
	used    bool
	leader  NodeID
	missing []string
}

// precedes orders clusters: those with streams come first, then the older ones.
func (r *rival) precedes(o *rival) bool { return r.used && !o.used || r.used == o.used && r.id < o.id }

// bestRival returns the first of the other clusters, or nil.
func (n *census) bestRival() (best *rival) {
	rivals := map[string]*rival{}
	for node, p := range n.strangers {
		if p.Cluster == "" || n.isDissolved(p.Cluster) {
			continue
		}
		r := cmp.Or(rivals[p.Cluster], &rival{id: p.Cluster})
		if rivals[r.id], r.used = r, r.used || p.Used; p.replica(catalog.GroupID).Leads {
			r.leader, r.missing = node, p.Missing
		}
	}
	for _, r := range rivals {
		if best == nil || r.precedes(best) {
			best = r
		}
	}
	return best
}

var errNoLeader = errors.New("the stream catalog has no leader; a majority of its voters must be online")

// findCluster joins the cluster of a peer, or founds one.
func (f *former) findCluster(ctx context.Context) error {
	census := f.census()
	if r := census.bestRival(); r != nil {
		f.quietSince = time.Now()
		return f.join(ctx, r.id, r.leader)
	}
	if err := f.checkFounding(census); err != nil {
		return err
	}
	id := fmt.Sprintf("%011x-%s", time.Now().UnixMilli(), catalog.PeerID(f.ID()))
	if err := f.enter(id); err != nil {
		return err
	}
	f.log.Info("Founded a stream cluster", "id", id)
	return f.stayMember(ctx, id)
}

// checkFounding returns nil if this node has the lowest ID among nodes that all lack a cluster.
func (f *former) checkFounding(census *census) error {
	if f.opts.MayFound != nil && !f.opts.MayFound() {
		f.servers = -1
		return errors.New("this server has reached none of its seeds or routes")
	}
	links, known := f.hub.Peers(), census.everybody()
	if len(links) != f.servers {
		f.servers, f.quietSince = len(links), time.Now()
	}
	quiet := time.Since(f.quietSince)
	for _, l := range links {
		switch name := cmp.Or(l.Name, l.Server); {
		case known[l.Node] == nil || l.Node == f.ID():
			if len(known) < 2 || quiet < foundPatience {
				return fmt.Errorf("server %s has not said yet whether it has a stream cluster; if this lasts, see its log", name)
			}
		case l.Node < f.ID():
			return fmt.Errorf("server %s has not founded the stream cluster yet", name)
		}
	}
	if quiet < foundDelay {
		return errors.New("the stream cluster is forming")
	}
	return nil
}

// enter binds the store to a cluster. It leaves the cluster that has given way, if there is one.
func (f *former) enter(id string) error {
	e := f.Engine()
	if slices.ContainsFunc(e.Replicas(), func(r *streams.Replica) bool { return r.Group() > catalog.GroupID }) {
		return errors.New("this node has replicated streams of another cluster")
	}
	if err := e.DropReplica(catalog.GroupID); err != nil {
		return err
	}
	f.resetView()
	if err := e.SetCluster(id); err != nil {
		return err
	}
	f.hub.SetIdentity(e.ID(), id)
	f.publishStatus()
	for _, r := range e.Replicas() {
		f.scanReplica(r, true)
	}
	return nil
}

func (f *former) record() catalog.Node {
	s := f.settings.Load()
	return catalog.Node{ID: f.ID(), Name: f.opts.Name, Cluster: s.Cluster, Tags: s.Tags, Limits: s.serverLimits()}
}

// stayMember joins again if the catalog's record of this node is wrong, or if its group has dropped the node.
func (f *former) stayMember(ctx context.Context, id string) error {
	r := f.replica(catalog.GroupID)
	if r == nil && strings.HasSuffix(id, catalog.PeerID(f.ID())) {
		// This also completes a founding that a crash has interrupted. The engine refuses it if the first member has
		// existed before.
		first := catalog.FirstMember(f.ID())
		r, _ = f.Engine().AddReplica(streams.ReplicaOptions{Group: catalog.GroupID, Member: first, Founders: []streams.MemberID{first}})
	}
	leader := f.census().leaders[catalog.GroupID]
	if leader == nil {
		if slices.ContainsFunc(f.hub.Peers(), func(p link.Peer) bool { return p.Node == f.ID() && p.Err == link.ErrDuplicate }) {
			return link.ErrDuplicate
		}
		return errNoLeader
	}
	if r != nil && f.hasJoined {
		record, s := f.record(), r.Status()
		isListed := fromView(f.Cluster, func(v *catalog.View) bool { return record.Equal(v.Nodes[record.ID]) })
		if isListed && s.Failed == nil && slices.Contains(leader.Members, s.Member) {
			return nil
		}
	}
	return f.join(ctx, id, streams.NodeOf(leader.Member))
}

// join asks the catalog's leader which member this node is, and runs that member.
func (f *former) join(ctx context.Context, id string, leader NodeID) error {
	if leader == 0 {
		return errNoLeader
	}
	e, j := f.Engine(), catalog.Joiner{Node: f.record(), Started: !f.hasJoined}
	f.withNotes(func(n *notes) { j.Dissolved, j.Failed = n.dissolved, n.refused[catalog.GroupID] })
	if r := f.replica(catalog.GroupID); r != nil && e.Cluster() == id && r.Status().Failed != nil {
		j.Failed = r.Status().Member
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	member, refusal := ask[streams.MemberID](ctx, f.Cluster, leader, methodJoin, joinRequest{id, j})
	if refusal != nil {
		return fmt.Errorf("join the stream cluster: %w", refusal)
	}
	if f.hasJoined = true; e.Cluster() != id {
		if err := f.enter(id); err != nil {
			return err
		}
		f.log.Info("Joined the stream cluster", "id", id)
	}
	if r := f.replica(catalog.GroupID); r != nil {
		if r.Status().Member >= member || !f.isOutside(r) {
			return nil
		}
		if err := f.dropReplica(r, "the node joins again as a new member"); err != nil {
			return err
		}
	}
	err := f.addReplica(streams.ReplicaOptions{Group: catalog.GroupID, Member: member})
	if err != nil {
		f.pause(f.ctx, stepTimeout) // each attempt uses up a serial
	}
	return err
}

func (c *Cluster) serveJoin(ctx context.Context, q joinRequest) (streams.MemberID, *api.Error) {
	r, node := c.leading(catalog.GroupID), q.Joiner.Node.ID
	if r == nil || q.Cluster != c.Engine().Cluster() {
		return 0, unavailable()
	}
	if node == c.ID() && c.catalogHandle() == nil && c.viewSeq() == 0 {
		config := &api.StreamConfig{Name: catalogStream, Subjects: []string{"*"}, MaxMsgsPerSubject: 1}
		streams.Wait(func(done func(streams.Result)) { r.CreateStream(catalog.Account, config, time.Time{}, done) })
	}
	_, err := c.decide(ctx, func(p *catalog.Planner) (catalog.Step, *api.Error) {
		if p.Groups[catalog.GroupID] == nil && node != c.ID() {
			return catalog.Step{}, unavailable()
		}
		return p.Join(q.Joiner), nil
	})
	if g := c.groupRecord(catalog.GroupID); err == nil && g != nil {
		return g.MemberOn(node), nil
	}
	return 0, cmp.Or(err, unavailable())
}

// giveWay returns the step that dissolves this cluster in favor of another one, or nil. A lone node does so even
// with streams if the other cluster misses a node of its name: it is a seed that has lost its disk.
func (c *Cluster) giveWay(v *catalog.View) *catalog.Step {
	r := c.census().bestRival()
	if r == nil || !r.used && r.leader == 0 {
		return nil
	}
	isLostSeed := r.used && slices.Contains(r.missing, c.opts.Name)
	if change := v.Dissolve(isLostSeed); change != nil && r.precedes(&rival{id: c.Engine().Cluster()}) {
		return &catalog.Step{Change: change, Text: "This stream cluster gives way to the cluster " + r.id}
	}
	return nil
}

// setJournalAside waits until the cluster works without this node, and then makes room for a new journal.
func (c *Cluster) setJournalAside(ctx context.Context, damage error) error {
	c.waiting.Store(&damage)
	c.log.Error("Cannot open the stream store; if other nodes have a working cluster, this node joins it as a new one", "error", damage)
	works := func() bool {
		r := c.census().bestRival()
		return r != nil && r.leader != 0 && (r.used || slices.Contains(r.missing, c.opts.Name))
	}
	// A leader needs a moment to notice that it has lost its majority with this node.
	for isSure := false; !isSure; isSure = works() {
		if c.await(ctx, works) != nil || !c.pause(ctx, silenceLimit) {
			return damage
		}
	}
	fs := c.opts.Engine.FS
	if fs == nil {
		dir, err := disk.Open(c.opts.Engine.Dir)
		if err != nil {
			return err
		}
		defer dir.Close()
		fs = dir
	}
	if err := streams.SetAside(fs); err != nil {
		return err
	}
	c.log.Warn("Moved the damaged journal aside and started as a new node; replicated streams are copied again, "+
		"and this node's streams with one replica stay offline", "dir", fs.Path(""))
	return nil
}
