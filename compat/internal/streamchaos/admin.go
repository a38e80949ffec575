package streamchaos

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"shoal/compat/internal/chaos"
	"shoal/compat/internal/lab"
)

const (
	stream     = "LOG" // also its subject
	consumer   = "worker"
	apiTimeout = time.Second
)

// Error codes that say that an earlier attempt has succeeded.
const (
	codeNotAPeer   = 10040
	codeNotAMember = 10044
)

// response holds the fields of all API responses that a run reads.
type response struct {
	Error   *jetstream.APIError
	Seq     int
	Cluster struct {
		Leader   string
		Desired  *struct{}
		Replicas []jetstream.PeerInfo
	}
	Pending    int `json:"num_pending"`
	AckPending int `json:"num_ack_pending"`
}

// decode parses the result of a request.
func decode(m *nats.Msg, err error) (res response, _ error) {
	if err == nil {
		err = json.Unmarshal(m.Data, &res)
	}
	if res.Error != nil {
		err = res.Error
	}
	return res, err
}

func (r *run) anyNode() *lab.Node {
	nodes := slices.DeleteFunc(r.started(), func(n *lab.Node) bool { return n == r.away })
	return nodes[rand.N(len(nodes))]
}

// call sends an API request through a random node.
func (r *run) call(name, body string) (response, error) {
	return decode(r.load.conns[r.anyNode()].Request("$JS.API."+name, []byte(body), apiTimeout))
}

// order repeats an API request until it succeeds.
func (r *run) order(name, body string) {
	r.await(name+" "+body, func() error {
		res, err := r.call(name, body)
		if res.Error != nil && res.Error.ErrorCode == codeNotAPeer {
			return nil
		}
		return err
	})
}

func (r *run) streamConfig() string {
	return fmt.Sprintf(`{"name":%q,"num_replicas":%d,"allow_direct":true,"duplicate_window":%d}`, stream, r.replicas, time.Hour)
}

func (r *run) create() {
	r.order("STREAM.CREATE."+stream, r.streamConfig())
	r.order("CONSUMER.CREATE."+stream+"."+consumer, fmt.Sprintf(
		`{"stream_name":%q,"config":{"durable_name":%q,"ack_policy":"explicit","ack_wait":%d}}`, stream, consumer, ackWait))
}

// scale changes the number of replicas. It calls meanwhile without waiting for the response, because a slow response would
// let the change finish first.
func (r *run) scale(replicas int, meanwhile func()) {
	r.replicas = replicas
	r.step(fmt.Sprint("ask for ", replicas, " replicas"), func() error {
		// The request is repeated below, so it may fail.
		_ = r.load.conns[r.anyNode()].PublishRequest("$JS.API.STREAM.UPDATE."+stream, nats.NewInbox(), []byte(r.streamConfig()))
		return nil
	})
	meanwhile()
	r.order("STREAM.UPDATE."+stream, r.streamConfig())
}

func (r *run) stepDown() { r.order("STREAM.LEADER.STEPDOWN."+stream, "") }

func (r *run) removePeer(n *lab.Node) {
	r.order("STREAM.PEER.REMOVE."+stream, fmt.Sprintf(`{"peer":%q}`, n.Name))
}

func (r *run) removeServer(n *lab.Node) {
	r.await("the removal of "+n.Name, func() error {
		nc, err := r.anyNode().Connect(nats.UserInfo("sys", "sys"))
		if err != nil {
			return err
		}
		defer nc.Close()
		res, err := decode(nc.Request("$JS.API.SERVER.REMOVE", fmt.Appendf(nil, `{"peer":%q}`, n.Name), apiTimeout))
		if res.Error != nil && res.Error.ErrorCode == codeNotAMember {
			return nil
		}
		return err
	})
}

// askMembers returns the nodes that have a replica of the stream, the leader first.
func (r *run) askMembers() (members []*lab.Node, _ error) {
	res, err := r.call("STREAM.INFO."+stream, "")
	if err != nil {
		return nil, err
	}
	for _, peer := range append([]jetstream.PeerInfo{{Name: res.Cluster.Leader}}, res.Cluster.Replicas...) {
		i := slices.IndexFunc(r.Nodes, func(n *lab.Node) bool { return n.Name == peer.Name })
		if i < 0 || members == nil && r.Nodes[i] == r.away {
			return nil, fmt.Errorf("the stream names the node %q", peer.Name)
		}
		members = append(members, r.Nodes[i])
	}
	if len(members) < min(r.replicas, 3) {
		return nil, fmt.Errorf("the stream has %d replicas", len(members))
	}
	return members, nil
}

// members waits for askMembers. After an error it returns all nodes, for the steps that will be skipped.
func (r *run) members() (members []*lab.Node) {
	r.await("a leader", func() (err error) {
		members, err = r.askMembers()
		return err
	})
	if r.err != nil {
		return r.Nodes
	}
	return members
}

func (r *run) leader() *lab.Node { return r.members()[0] }

func (r *run) awaitReplicated() {
	r.await("the replicas", r.checkReplicas)
	r.recordHealing(time.Now())
}

func (r *run) recordHealing(at time.Time) {
	r.outcome.Replicated = max(r.outcome.Replicated, chaos.Seconds(at.Sub(r.repaired).Seconds()))
}

// checkReplicas returns nil if all nodes are healthy, and the leader has heard since the repair that all followers are current.
func (r *run) checkReplicas() error {
	for _, n := range r.started() {
		if err := n.Get("/healthz", new(any)); err != nil {
			return err
		}
	}
	since := time.Since(r.repaired)
	res, err := r.call("STREAM.INFO."+stream, "")
	switch c := res.Cluster; {
	case err != nil:
		return err
	case c.Leader == "":
		return errors.New("the stream has no leader")
	case c.Desired != nil || len(c.Replicas) != r.replicas-1:
		return fmt.Errorf("the stream has %d replicas and is not done with the change to %d", len(c.Replicas)+1, r.replicas)
	}
	for _, peer := range res.Cluster.Replicas {
		if !peer.Current || peer.Offline || peer.Active > since {
			return fmt.Errorf("%s is not current", peer.Name)
		}
	}
	return nil
}

// checkClients returns nil if a publish has succeeded through each node since the repair.
func (r *run) checkClients() error {
	for _, n := range r.started() {
		if r.load.progress.lastAt(n).Before(r.repaired) {
			return fmt.Errorf("no publish succeeds through %s", n.Name)
		}
	}
	return nil
}

func (r *run) checkConsumer() error {
	res, err := r.call("CONSUMER.INFO."+stream+"."+consumer, "")
	if res.Pending+res.AckPending > 0 {
		return fmt.Errorf("%d messages are not delivered and %d are not acknowledged", res.Pending, res.AckPending)
	}
	return err
}
