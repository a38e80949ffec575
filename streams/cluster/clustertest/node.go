package clustertest

import (
	"context"
	"log/slog"
	"sync/atomic"

	"shoal/streams/cluster"
	"shoal/streams/disk"
	"shoal/streams/disk/disktest"
)

// Node is a server with a disk. A test may change its exported fields while it is stopped.
type Node struct {
	Name    string
	Disk    *disktest.Disk
	Options cluster.Options // Start sets the name, disk, log, Dial and MayFound
	Seeded  bool            // it founds no cluster until it has a route
	Island  int             // only nodes of one island have routes to each other; see [Cluster.Route]

	// WrapFS, if set, puts a layer between the node and its disk.
	WrapFS func(disk.FS) disk.FS

	owner    *Cluster
	running  atomic.Pointer[cluster.Cluster]
	hasRoute atomic.Bool
	opened   chan struct{}
}

// Cluster returns the running node, or nil. Its store may not be open.
func (n *Node) Cluster() *cluster.Cluster { return n.running.Load() }

// Start starts the node. It opens the store in the background, and logs a failure.
func (n *Node) Start() {
	c, o := n.owner, n.Options
	log := slog.New(slog.NewTextHandler(&c.log, nil)).With("node", n.Name)
	o.Name, o.Dial, o.Engine.FS, o.Engine.Log = n.Name, c.Network.Dialer(n.Name), n.Disk.FS(), log
	if n.WrapFS != nil {
		o.Engine.FS = n.WrapFS(o.Engine.FS)
	}
	if n.Seeded {
		o.MayFound = n.hasRoute.Load
	}
	running := cluster.New(o)
	n.running.Store(running)
	c.Network.Listen(n.Name, running.Accept)
	c.Route()
	n.opened = make(chan struct{})
	go func() {
		defer close(n.opened)
		if err := running.Open(context.Background()); err != nil {
			log.Error("Open failed", "error", err)
		}
	}()
}

// Stop closes the node without a drain, if it runs.
func (n *Node) Stop() { n.end("stop", func() {}) }

// Kill ends the node as kill -9 does.
func (n *Node) Kill() { n.end("kill", n.Disk.Kill) }

// PowerCut ends the node, and loses some of what it has not synced.
func (n *Node) PowerCut() { n.end("power cut", n.Disk.PowerCut) }

// LoseDisk ends the node and gives it an empty disk.
func (n *Node) LoseDisk() {
	n.Kill()
	n.Disk = n.owner.newDisk()
}

func (n *Node) end(how string, crash func()) {
	running, c := n.running.Swap(nil), n.owner
	if running == nil {
		return
	}
	c.Note("%s %s", how, n.Name)
	c.Network.Listen(n.Name, nil)
	crash()
	running.Close() // fails after a crash
	<-n.opened
	c.Route()
}
