package chaos

import (
	"encoding/binary"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/nats-io/nats.go"

	"shoal/compat/internal/lab"
)

// Join starts one node, then starts all others at once with the first as their seed. It returns the time from
// when the last node listens for routes until the nodes form a full mesh and have exchanged all interest.
func Join(c Contestant, s Settings, count int) (Seconds, error) {
	l, took, err := startAndJoin(c, count)
	if l != nil {
		if s.Logs != nil {
			fmt.Fprint(s.Logs, l.Log())
		}
		l.Close()
	}
	return took, err
}

// joinTimeout limits the wait for nodes to find each other.
const joinTimeout = 2 * time.Minute

func startAndJoin(c Contestant, count int) (_ *lab.Lab, took Seconds, err error) {
	l, err := lab.New(lab.Options{Nodes: count, Kind: c.Kind, Flags: c.Flags, Join: c.Join})
	if err != nil {
		return nil, Never, err
	}
	if err := l.Nodes[0].Start(); err != nil {
		return l, Never, err
	}
	for _, n := range l.Nodes[1:] {
		if err := n.Launch(); err != nil {
			return l, Never, err
		}
	}
	took, err = awaitJoin(l.Nodes, joinTimeout)
	return l, took, err
}

// awaitJoin waits until the launched nodes form a full mesh.
func awaitJoin(nodes []*lab.Node, timeout time.Duration) (Seconds, error) {
	p := &joinProbe{nodes: nodes, received: make([][]bool, len(nodes)), stop: make(chan struct{})}
	for i := range nodes {
		p.received[i] = make([]bool, len(nodes))
	}
	deadline := time.Now().Add(timeout)
	errs := make([]error, len(nodes))
	var wg sync.WaitGroup
	for i := range nodes {
		wg.Go(func() { errs[i] = p.announce(i, deadline) })
	}
	wg.Wait()
	if err := errors.Join(errs...); err != nil {
		return Never, err
	}
	var listening time.Time
	for _, n := range nodes {
		at, err := listenTime(n.Log())
		if err != nil {
			return Never, fmt.Errorf("%s: %w", n.Name, err)
		}
		listening = later(listening, at)
	}
	return since(listening, p.last), nil
}

// joinProbe records which nodes have received a message from which other nodes.
type joinProbe struct {
	nodes []*lab.Node

	mutex    sync.Mutex // guards the fields below
	received [][]bool   // indexed by sender, then receiver
	pairs    int
	last     time.Time
	stop     chan struct{} // closed when every node has received from every node
}

// announce publishes from node i until all nodes have received the message.
func (p *joinProbe) announce(i int, deadline time.Time) error {
	n := p.nodes[i]
	if err := n.WaitReady(); err != nil {
		return err
	}
	nc, err := n.Connect()
	if err != nil {
		return err
	}
	defer nc.Close()
	_, err = nc.Subscribe("here", func(m *nats.Msg) { p.record(i, int(binary.BigEndian.Uint32(m.Data))) })
	if err != nil {
		return err
	}
	// Poll less often in a large cluster. Polling takes CPU time from the nodes.
	tick := time.NewTicker(max(10, time.Duration(len(p.nodes))*4) * time.Millisecond)
	defer tick.Stop()
	for complete := false; ; {
		if !complete {
			peers, err := n.Peers()
			complete = err == nil && len(peers) == len(p.nodes)-1
		}
		if complete && !p.reachedAll(i) {
			if err := nc.Publish("here", binary.BigEndian.AppendUint32(nil, uint32(i))); err != nil {
				return fmt.Errorf("%s: %w", n.Name, err)
			}
		}
		select {
		case <-p.stop:
			return nil
		case <-tick.C:
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%s did not reach all nodes in time", n.Name)
		}
	}
}

// record notes that a message from sender has reached receiver.
func (p *joinProbe) record(receiver, sender int) {
	now := time.Now()
	p.mutex.Lock()
	defer p.mutex.Unlock()
	if p.received[sender][receiver] {
		return
	}
	p.received[sender][receiver] = true
	p.last = now
	if p.pairs++; p.pairs == len(p.nodes)*len(p.nodes) {
		close(p.stop)
	}
}

func (p *joinProbe) reachedAll(sender int) bool {
	p.mutex.Lock()
	defer p.mutex.Unlock()
	return !slices.Contains(p.received[sender], false)
}

var listenLine = regexp.MustCompile(`(\d{4}/\d\d/\d\d \d\d:\d\d:\d\d\.\d{6}) \[INF\] Listening for route connections`)

// listenTime returns the time at which a server's log says that it began to listen for routes.
func listenTime(log string) (time.Time, error) {
	match := listenLine.FindStringSubmatch(log)
	if match == nil {
		return time.Time{}, errors.New("the log has no line about listening for routes")
	}
	return time.ParseInLocation("2006/01/02 15:04:05.000000", match[1], time.Local)
}

// Cost is the resource use of idle nodes. Each slice has one element per node.
type Cost struct {
	CPU   []float64 // CPU cores in use
	Bytes []float64 // bytes sent to the network per second
	RSS   []float64 // resident memory in bytes
}

// Idle measures the resource use of a cluster without traffic.
func Idle(c Contestant, count int, quiet, measured time.Duration) (cost Cost, err error) {
	l, _, err := startAndJoin(c, count)
	if l != nil {
		defer l.Close()
	}
	if err != nil {
		return cost, err
	}
	time.Sleep(quiet)
	began := time.Now()
	cpu, sent := make([]time.Duration, count), make([]int, count)
	for i, n := range l.Nodes {
		var e1, e2 error
		cpu[i], e1 = n.CPU()
		sent[i], e2 = n.Sent()
		err = errors.Join(err, e1, e2)
	}
	time.Sleep(measured)
	took := time.Since(began).Seconds()
	for i, n := range l.Nodes {
		c, e1 := n.CPU()
		s, e2 := n.Sent()
		r, e3 := n.RSS()
		err = errors.Join(err, e1, e2, e3)
		cost.CPU = append(cost.CPU, (c-cpu[i]).Seconds()/took)
		cost.Bytes = append(cost.Bytes, float64(s-sent[i])/took)
		cost.RSS = append(cost.RSS, float64(r))
	}
	return cost, err
}
