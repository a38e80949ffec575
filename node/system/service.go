package system

import (
	"context"
	"encoding/json"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"shoal/node"
	"shoal/node/monitor"
)

// Service handles requests and publishes events in the system account. Create it with [New].
type Service struct {
	node    *node.Node
	client  *node.SystemClient
	monitor *monitor.Monitor
	reload  func(context.Context) error
	log     *slog.Logger
	extra   map[string]endpoint // added by Handle

	seq        atomic.Uint64 // sequence number of the last message
	traceBytes atomic.Int64  // size of the queued traces
	events     events
	slow       slowRequests
	pending    pendingRequests
}

// New attaches a service to a node that has not started yet. The service calls reload to reload the
// configuration. If reload is nil, it refuses RELOAD requests.
func New(n *node.Node, m *monitor.Monitor, reload func(context.Context) error, log *slog.Logger) *Service {
	s := &Service{node: n, monitor: m, reload: reload, log: log, extra: make(map[string]endpoint)}
	s.events.init(s)
	s.pending.waiting = make(map[string]chan []byte)
	s.client = n.Attach(s)
	id := s.node.ID()
	s.client.Subscribe("$SYS.REQ.SERVER.PING", false, s.handleServer)
	s.client.Subscribe("$SYS.REQ.SERVER.PING.*", false, s.handleServer)
	s.client.Subscribe("$SYS.REQ.SERVER."+id+".*", false, s.handleServer)
	s.client.Subscribe("$SYS.REQ.ACCOUNT.*.*", false, s.handleAccount)
	s.client.Subscribe("$SYS.REQ.ACCOUNT.NSUBS", false, s.handleCount)
	s.client.Subscribe("$SYS.DEBUG.SUBSCRIBERS", true, s.handleSubscribers)
	s.client.Subscribe(s.inbox()+"*", false, s.handleResponse)
	return s
}

// Serve implements [node.SystemService].
func (s *Service) Serve(ctx context.Context) {
	s.slow.init(ctx)
	s.events.run(ctx)
	s.slow.wait()
}

// Sequence returns the number of the last message.
func (s *Service) Sequence() uint64 { return s.seq.Load() }

// AdvanceSequence skips n numbers, which the previous process of the server has used.
func (s *Service) AdvanceSequence(n uint64) { s.seq.Add(n) }

// server identifies the sender of a message.
type server struct {
	Name      string            `json:"name"`
	Host      string            `json:"host"`
	ID        string            `json:"id"`
	Cluster   string            `json:"cluster,omitempty"`
	Domain    string            `json:"domain,omitempty"`
	Version   string            `json:"ver"` // the compatible nats-server version, which tools compare
	Tags      []string          `json:"tags,omitempty"`
	Metadata  map[string]string `json:"metadata,omitempty"`
	JetStream bool              `json:"jetstream"`
	Flags     uint64            `json:"flags"` // 1 with JetStream; shoal has none of the other features
	Seq       uint64            `json:"seq"`   // increases with each message
	Time      time.Time         `json:"time"`
}

// self describes this server for the next message. It must be called within [node.SystemClient.Publish], so
// that messages are sent in sequence order.
func (s *Service) self() server {
	opts := s.node.Options()
	self := server{
		Name:     s.node.Name(),
		Host:     opts.Host,
		ID:       s.node.ID(),
		Cluster:  s.cluster(),
		Domain:   opts.JetStream.Domain,
		Version:  node.ProtocolVersion,
		Tags:     opts.Tags,
		Metadata: opts.Metadata,
		Seq:      s.seq.Add(1),
		Time:     time.Now().UTC(),
	}
	if js := s.node.JetStream(); js != nil && js.Err() == nil {
		self.JetStream, self.Flags = true, 1
	}
	return self
}

// cluster returns the cluster name, or "" for a standalone node.
func (s *Service) cluster() string {
	if s.node.Options().Cluster.Port == 0 {
		return ""
	}
	return s.node.ClusterName()
}

// publish sends the result of build as JSON.
func (s *Service) publish(subject string, build func() any) bool {
	return s.client.Publish(subject, nil, func() []byte { return s.encode(build()) })
}

func (s *Service) encode(v any) []byte {
	text, err := json.Marshal(v)
	if err != nil {
		s.log.Error("Cannot encode a system message", "error", err)
	}
	return text
}

// userInfo is the response to $SYS.REQ.USER.INFO.
type userInfo struct {
	User        string       `json:"user"`
	Account     string       `json:"account"`
	AccountName string       `json:"account_name,omitempty"`
	Permissions *permissions `json:"permissions,omitempty"`
}

// permissions is the JSON form of a user's permissions.
type permissions struct {
	Publish   subjectRules  `json:"publish"`
	Subscribe subjectRules  `json:"subscribe"`
	Responses *responseRule `json:"responses,omitempty"`
}

type subjectRules struct {
	Allow []string `json:"allow,omitempty"`
	Deny  []string `json:"deny,omitempty"`
}

type responseRule struct {
	Max     int           `json:"max"`
	Expires time.Duration `json:"ttl"`
}

// UserInfo implements [node.SystemService].
func (s *Service) UserInfo(a node.Asker) []byte {
	info := userInfo{User: a.User, Account: a.Account, AccountName: a.Account}
	if p := a.Permissions; p != nil {
		info.Permissions = &permissions{Publish: subjectRules(p.Publish), Subscribe: subjectRules(p.Subscribe)}
		if p.Responses != nil {
			rule := responseRule(p.Responses.WithDefaults())
			info.Permissions.Responses = &rule
		}
	}
	return s.encode(response{Server: s.self(), Data: info})
}

// slowRequests runs each slow request in a separate goroutine.
type slowRequests struct {
	mu    sync.Mutex // guards the fields below
	ctx   context.Context
	busy  int
	group sync.WaitGroup
}

// maxSlowRequests limits the number of concurrent slow requests.
const maxSlowRequests = 2

func (s *slowRequests) init(ctx context.Context) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ctx = ctx
}

// start runs f in a new goroutine. It reports false if the limit is reached or the service has stopped.
func (s *slowRequests) start(f func(context.Context)) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.busy >= maxSlowRequests || s.ctx == nil || s.ctx.Err() != nil {
		return false
	}
	s.busy++
	s.group.Go(func() {
		f(s.ctx)
		s.mu.Lock()
		defer s.mu.Unlock()
		s.busy--
	})
	return true
}

// wait waits for the running requests. The context must have ended, so that no new request starts.
func (s *slowRequests) wait() { s.group.Wait() }
