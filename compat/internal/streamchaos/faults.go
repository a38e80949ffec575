package streamchaos

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"

	"shoal/compat/internal/lab"
)

// each runs a step for each node.
func (r *run) each(verb string, nodes []*lab.Node, do func(*lab.Node) error) {
	for _, n := range nodes {
		r.step(verb+" "+n.Name, func() error { return do(n) })
	}
}

func (r *run) start(nodes ...*lab.Node) { r.each("start", nodes, (*lab.Node).Launch) }

func halt(n *lab.Node) error { return n.Signal(syscall.SIGKILL) }

// kill signals all nodes before it waits for the first.
func (r *run) kill(nodes ...*lab.Node) {
	r.each("kill", nodes, halt)
	r.each("reap", nodes, (*lab.Node).Kill)
}

func (r *run) crash(n *lab.Node) {
	r.kill(n)
	r.sleep(r.Fault)
	r.start(n)
}

func (r *run) freeze(n *lab.Node) {
	r.step("freeze "+n.Name, n.Freeze)
	r.sleep(r.Fault)
	r.step("thaw "+n.Name, n.Thaw)
}

// paths selects directions between nodes.
type paths func(from, to *lab.Node) bool

// apart selects the paths between the given nodes and the others.
func apart(side ...*lab.Node) paths {
	return func(from, to *lab.Node) bool { return slices.Contains(side, from) != slices.Contains(side, to) }
}

func toward(n *lab.Node) paths { return func(_, to *lab.Node) bool { return to == n } }

func outOf(n *lab.Node) paths { return func(from, _ *lab.Node) bool { return from == n } }

// drop cuts the selected paths and restores all others.
func (r *run) drop(selected paths) {
	var list []string
	for i, from := range r.Nodes {
		for j, to := range r.Nodes {
			if i != j && selected(from, to) {
				list = append(list, fmt.Sprintf("%d>%d", i+1, j+1))
			}
		}
	}
	r.step(fmt.Sprint("drop packets ", list), func() error { return r.Drop(selected) })
}

func (r *run) partition(selected paths) {
	r.drop(selected)
	r.sleep(r.Fault)
	r.drop(apart())
}

// cutPower freezes all the nodes first, so that none outlives another.
func (r *run) cutPower(nodes ...*lab.Node) {
	r.each("freeze", nodes, (*lab.Node).Freeze)
	r.each("cut the power of", nodes, func(n *lab.Node) error { return r.disks[n.Name].CutPower(func() error { return halt(n) }) })
	r.each("restore the power of", nodes, func(n *lab.Node) error { return errors.Join(n.Kill(), r.disks[n.Name].RestorePower()) })
}

// fill keeps disks full. Large messages use up the space that the servers have reserved.
func (r *run) fill(nodes ...*lab.Node) {
	r.each("fill the disk of", nodes, func(n *lab.Node) error { return r.disks[n.Name].Fill() })
	r.step("publish large messages", func() error {
		ctx, cancel := context.WithTimeout(r.ctx, r.Fault)
		defer cancel()
		_ = r.load.publishBulk(ctx, nodes[0], bulkCount) // the servers may refuse them
		<-ctx.Done()
		return nil
	})
	r.each("free the disk of", nodes, func(n *lab.Node) error { return r.disks[n.Name].Free() })
}

func (r *run) hang(n *lab.Node) {
	r.step("block the disk of "+n.Name, func() error {
		return r.disks[n.Name].Hang(func() error { r.sleep(r.Fault); return nil })
	})
}
