package chaos

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"shoal/compat/internal/broker"
	"shoal/compat/internal/lab"
)

// Contestant is a server to measure, and how it is run.
type Contestant struct {
	Name  string
	Kind  broker.Kind
	Flags []string
	// Join is the flag that names the seed node. See [lab.Options] for the default.
	Join string
}

// Settings holds the durations and the log destination of a scenario.
type Settings struct {
	// Split is how long a partition lasts.
	Split time.Duration
	// Fault is how long a cable is broken.
	Fault time.Duration
	// DetectTimeout is how long a node stays down or frozen if its peers do not detect the failure.
	DetectTimeout time.Duration
	// Settle is how long a mesh must work to count as healed.
	Settle time.Duration
	// Logs receives the logs of all nodes after each run.
	Logs io.Writer
}

// clusterSize is the number of nodes in a fault scenario.
const clusterSize = 4

// healTimeout limits the wait for a cluster to recover.
const healTimeout = 2 * time.Minute

// Outcome describes the effect of a fault on clients.
type Outcome struct {
	OutOfQueues Seconds // time until no more queue messages went to the failed node
	OutOfURLs   Seconds // time until no server advertised the failed node to clients
	OutOfRoutes Seconds // time until no server had a route to the failed node
	Healed      Seconds // time from the end of the fault until requests succeeded between all nodes

	Withdrawn int // client URLs that were withdrawn although their nodes were running
	Cut       int // routes that were closed although both nodes were running

	Queue           Tally // messages to the queue group
	BeforeDetection Tally // queue messages sent before all routes to the failed node were closed
	AfterDetection  Tally // queue messages sent after that, until the end of the fault
	Plain           Tally // messages between plain publishers and subscribers that could still reach each other
}

// run is a running cluster under load.
type run struct {
	*lab.Lab
	settings Settings
	load     *load
	observer *observer
}

// withCluster starts a cluster, puts it under load and calls do.
func withCluster(c Contestant, s Settings, cables bool, observed func(nodes []*lab.Node) []*lab.Node, do func(r *run) (Outcome, error)) (out Outcome, err error) {
	l, err := lab.New(lab.Options{Nodes: clusterSize, Kind: c.Kind, Flags: c.Flags, Join: c.Join, Cables: cables})
	if err != nil {
		return out, err
	}
	defer l.Close()
	defer func() {
		if s.Logs != nil {
			fmt.Fprint(s.Logs, l.Log())
		}
	}()
	if err := l.Start(); err != nil {
		return out, err
	}
	if _, err := awaitMesh(l.Nodes, time.Now(), 200*time.Millisecond, 30*time.Second); err != nil {
		return out, err
	}
	r := &run{Lab: l, settings: s}
	if r.load, err = startLoad(l.Nodes); err != nil {
		return out, err
	}
	defer r.load.close()
	if r.observer, err = observe(observed(l.Nodes)); err != nil {
		return out, err
	}
	defer r.observer.close()
	time.Sleep(time.Second)
	return do(r)
}

func allNodes(nodes []*lab.Node) []*lab.Node { return nodes }

func survivors(nodes []*lab.Node) []*lab.Node { return nodes[:len(nodes)-1] }

// Kill kills the last node, and starts it again on its address.
func Kill(c Contestant, s Settings) (Outcome, error) {
	return withCluster(c, s, false, survivors, func(r *run) (Outcome, error) {
		return r.failNode((*lab.Node).Kill, (*lab.Node).Launch)
	})
}

// Leave asks the last node to stop, and starts it again.
func Leave(c Contestant, s Settings) (Outcome, error) {
	return withCluster(c, s, false, survivors, func(r *run) (Outcome, error) {
		return r.failNode((*lab.Node).Terminate, func(n *lab.Node) error {
			return errors.Join(n.AwaitExit(), n.Launch())
		})
	})
}

// Freeze suspends the process of the last node and then resumes it.
func Freeze(c Contestant, s Settings) (Outcome, error) {
	return withCluster(c, s, false, survivors, func(r *run) (Outcome, error) {
		return r.failNode((*lab.Node).Freeze, (*lab.Node).Thaw)
	})
}

// failNode applies do to the last node, waits until the other nodes detect the failure, and applies undo.
func (r *run) failNode(do, undo func(*lab.Node) error) (out Outcome, err error) {
	victim := r.Nodes[len(r.Nodes)-1]
	gone := func(_, other *lab.Node) bool { return other == victim }
	began := time.Now()
	if err := do(victim); err != nil {
		return out, err
	}
	r.awaitDetection(began, gone)
	r.recordDetection(&out, began, gone)
	repaired := time.Now()
	if err := undo(victim); err != nil {
		return out, err
	}
	out.Healed, err = awaitMesh(r.Nodes, repaired, r.settings.Settle, healTimeout)
	r.count(&out, began, repaired, func(publisher, subscriber *lab.Node) bool { return publisher != victim && subscriber != victim })
	return out, err
}

// Partition splits the network into two halves and then reconnects them.
func Partition(c Contestant, s Settings) (Outcome, error) {
	return withCluster(c, s, false, allNodes, func(r *run) (out Outcome, err error) {
		left, _ := r.Halves()
		apart := func(a, b *lab.Node) bool { return slices.Contains(left, a) != slices.Contains(left, b) }
		began := time.Now()
		if err := r.Partition(); err != nil {
			return out, err
		}
		time.Sleep(s.Split)
		r.recordDetection(&out, began, apart)
		repaired := time.Now()
		if err := r.Heal(); err != nil {
			return out, err
		}
		out.Healed, err = awaitMesh(r.Nodes, repaired, s.Settle, healTimeout)
		r.count(&out, began, repaired, func(publisher, subscriber *lab.Node) bool { return !apart(publisher, subscriber) })
		return out, err
	})
}

// Break applies a fault to the cables of the selected nodes and then removes it.
func Break(c Contestant, s Settings, fault lab.Fault, which func(nodes []*lab.Node) []*lab.Node) (Outcome, error) {
	return withCluster(c, s, true, allNodes, func(r *run) (out Outcome, err error) {
		broken := which(r.Nodes)
		began := time.Now()
		for _, n := range broken {
			n.Break(fault)
		}
		time.Sleep(s.Fault)
		repaired := time.Now()
		for _, n := range broken {
			n.Break(lab.Fault{})
		}
		out.Withdrawn, out.Cut = r.observer.withdrawn(began, repaired)
		out.OutOfQueues, out.OutOfURLs, out.OutOfRoutes = Unmeasured, Unmeasured, Unmeasured
		out.Healed, err = awaitMesh(r.Nodes, repaired, s.Settle, healTimeout)
		r.count(&out, began, repaired, func(_, _ *lab.Node) bool { return true })
		return out, err
	})
}

// Busy loads all CPUs with unrelated processes.
func Busy(c Contestant, s Settings) (Outcome, error) {
	return Break(c, s, lab.Fault{}, func(nodes []*lab.Node) []*lab.Node {
		burnCPU(s.Fault)
		return nodes
	})
}

// awaitDetection waits until all observed nodes have detected the failure, or until the timeout. It then
// waits a little longer to see whether that state is stable.
func (r *run) awaitDetection(began time.Time, gone func(observer, other *lab.Node) bool) {
	for time.Since(began) < r.settings.DetectTimeout {
		_, urls := r.observer.outOfURLs(began, gone, r.Nodes)
		_, routes := r.observer.outOfRoutes(began, gone, r.Nodes)
		if urls && routes {
			break
		}
		time.Sleep(10 * time.Millisecond)
	}
	time.Sleep(3 * time.Second)
}

// recordDetection stores the detection times in out. Call it before the failed nodes return.
func (r *run) recordDetection(out *Outcome, began time.Time, gone func(observer, other *lab.Node) bool) {
	out.OutOfURLs, out.OutOfRoutes = Never, Never
	if at, ok := r.observer.outOfURLs(began, gone, r.Nodes); ok {
		out.OutOfURLs = since(began, at)
	}
	if at, ok := r.observer.outOfRoutes(began, gone, r.Nodes); ok {
		out.OutOfRoutes = since(began, at)
	}
}

// count stops the load and stores the message counts in out.
func (r *run) count(out *Outcome, began, repaired time.Time, concerned func(publisher, subscriber *lab.Node) bool) {
	r.load.finish()
	end := time.Now()
	out.Queue.add(r.load.queue.between(began, end))
	noticed := repaired
	if out.OutOfRoutes.Happened() {
		noticed = began.Add(time.Duration(float64(out.OutOfRoutes) * float64(time.Second)))
	}
	out.BeforeDetection.add(r.load.queue.between(began, noticed))
	out.AfterDetection.add(r.load.queue.between(noticed, repaired))
	if out.OutOfQueues.Measured() {
		out.OutOfQueues = 0
		for _, e := range r.load.queue.between(began, repaired.Add(-maxLatency)) {
			if e.missed() {
				out.OutOfQueues = since(began, e.sent)
			}
		}
		// If messages were missed until the end of the fault, the node never left the queue group.
		if repaired.Add(-2 * maxLatency).Before(began.Add(time.Duration(float64(out.OutOfQueues) * float64(time.Second)))) {
			out.OutOfQueues = Never
		}
	}
	for pair, l := range r.load.plain {
		if concerned(r.Nodes[pair[0]], r.Nodes[pair[1]]) {
			out.Plain.add(l.between(began, end))
		}
	}
}
