package jetstream

import "strings"

// adviseReplicas publishes an advisory about a stream, or about one of its consumers, in the stream's account and in
// the system account.
func (c *clustered) adviseReplicas(st *stream, consumer, event string) {
	what, names := "STREAM", st.Name()
	if consumer != "" {
		what, names = "CONSUMER", names+"."+consumer
	}
	subject := what + "." + event + "." + names
	if !st.account.out.HasInterest(advisoryPrefix+subject) && !c.system.HasInterest(advisoryPrefix+subject) {
		return
	}
	info := c.replicas(st.account, st.Name())
	if info == nil {
		return
	}
	kind, fields := strings.ToLower(what+"_"+event), map[string]any{"stream": st.Name(), "replicas": info.Replicas}
	if consumer != "" {
		fields["consumer"] = consumer
	}
	if info.Leader != "" {
		fields["leader"] = info.Leader
	}
	st.account.advise(subject, kind, fields)
	fields["account"] = st.Account()
	c.advise(c.system, subject, kind, fields)
}

func (c *clustered) adviseElected(st *stream) {
	if st.isReplicated() && st.isOpen.Load() {
		c.adviseReplicas(st, "", "LEADER_ELECTED")
		for _, consumer := range st.consumerList() {
			c.adviseReplicas(st, consumer.Name(), "LEADER_ELECTED")
		}
	}
}

func (c *clustered) adviseQuorumLost(st *stream) {
	c.adviseReplicas(st, "", "QUORUM_LOST")
	for _, consumer := range st.storedConsumers() {
		c.adviseReplicas(st, consumer.Name, "QUORUM_LOST")
	}
}

func (c *clustered) adviseCatalogElected() {
	if info := c.cluster.Report().Catalog; info != nil {
		c.advise(c.system, "DOMAIN.LEADER_ELECTED", "domain_leader_elected",
			map[string]any{"leader": info.Leader, "replicas": info.Replicas, "cluster": c.host.ClusterName()})
	}
}
