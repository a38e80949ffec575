package jetstream

import (
	"time"

	"shoal/node/jetstream/consumer"
	"shoal/streams/api"
)

// handle runs on the leader of the request's stream, or on the entry node if that has found no leader.
func (c *clustered) handle(r *request) (any, *api.Error) {
	if st := r.target; st != nil && (r.account.stream(st.Name()) != st || !st.IsLeader()) {
		c.reroute(r, st.Name())
		return nil, nil
	}
	if r.call.inCluster != nil {
		return r.call.inCluster(c, r)
	}
	return r.call.handle(r)
}

// addRecord adds a stream to the catalog. The request then goes on to the stream's leader.
func (c *clustered) addRecord(r *request, config *api.StreamConfig) *api.Error {
	if _, err := r.stream(); err.Code != api.CodeStreamNotFound {
		return err
	}
	ctx, cancel := c.timeout(leaderTimeout)
	defer cancel()
	_, isNew, err := c.cluster.Create(ctx, r.account.name, config, time.Time{})
	if r.isPending = err == nil; isNew {
		r.kind = kindCreated
	}
	return err
}

func (c *clustered) createStream(r *request) (any, *api.Error) {
	config, err := r.streamConfig()
	if err != nil {
		return nil, err
	}
	switch st, err := r.target, config.CheckCreate(); {
	case err != nil:
		return nil, err
	case st == nil:
		return nil, c.addRecord(r, config)
	case r.kind == kindCreated:
		c.start(st)
	case !config.Equal(st.Config()):
		return nil, api.CodeStreamNameInUse.Err()
	}
	c.awaitInterest(r.account.name)
	return r.target.created(r.kind == kindCreated), nil
}

func (c *clustered) restoreStream(r *request) (any, *api.Error) {
	body, err := r.restoreRequest()
	switch st := r.target; {
	case err != nil:
		return nil, err
	case st == nil:
		return nil, c.addRecord(r, body.Config.ForRestore())
	case r.kind != kindCreated || !st.Config().IsRestoring() || st.State().LastSeq > 0 || st.isFilling.Load():
		return nil, api.CodeRestoreNameInUse.Err()
	}
	return nil, r.target.startRestore(r, &body.Config)
}

// deleteStream also deletes a stream without a leader. Its nodes remove their files when they return.
func (c *clustered) deleteStream(r *request) (any, *api.Error) {
	if r.isLeaderless() && r.isEmpty() {
		return success{true}, c.deleteRecord(r.account.name, r.args[0])
	}
	result, err := deleteStream(r)
	if err == nil {
		r.target.stop(consumer.Deleted) // before the response, as on a single node
	}
	return result, err
}

// streamInfo describes the local replica of a stream that has lost its quorum. The response names no leader.
func (c *clustered) streamInfo(r *request) (any, *api.Error) {
	if r.isLeaderless() && c.cluster.Leader(r.account.name, r.args[0]) == 0 {
		r.target = c.local(r.account, r.args[0])
	}
	return streamInfo(r)
}

// snapshotStream saves the local replica of a stream that has lost its quorum. The other disks may be gone for good.
func (c *clustered) snapshotStream(r *request) (any, *api.Error) {
	if st := c.local(r.account, r.args[0]); r.isLeaderless() && st != nil && c.hasLostQuorum(st) && c.cluster.Leader(st.Account(), st.Name()) == 0 {
		r.target = st
		c.log.Warn("A backup reads a replica without a majority, so it may lack the last messages", "account", st.Account(), "stream", st.Name())
	}
	return snapshotStream(r)
}

// isLeaderless reports whether the stream may exist, but no leader has taken the request.
func (r *request) isLeaderless() bool {
	return r.missing != nil && r.missing.Code != api.CodeStreamNotFound
}

func (c *clustered) directStream(r *request, out *outbox) *stream {
	a, name, st := r.account, r.args[0], r.target
	switch {
	case st != nil && st.Name() != name: // a mirror
		return st
	case r.isLeaderless():
		if st = c.local(a, name); st != nil && !c.hasLostQuorum(st) {
			st = nil
		}
	case st == nil && r.missing == nil:
		if !out.isSynced {
			out.synced, out.isSynced = c.currentReplica(a, name), true
		}
		if st = out.synced; st == nil {
			c.reroute(r, name)
			return nil
		}
	}
	if st != nil && st.Config().AllowDirect {
		return st
	}
	if mirror := a.directMirror(name); mirror != "" && mirror != name && !r.isForMirror {
		c.reroute(r, mirror)
	} else {
		r.disown(out)
	}
	return nil
}

// currentReplica returns the local replica of a stream if it has all that was acknowledged, or if there is no quorum
// to ask. Otherwise it returns nil.
func (c *clustered) currentReplica(a *account, name string) *stream {
	st := c.local(a, name)
	if st == nil || c.hasLostQuorum(st) || c.syncReplica(c.running, st.Replica()) && c.cluster.Stream(a.name, name) == st.Stream {
		return st
	}
	return nil
}
