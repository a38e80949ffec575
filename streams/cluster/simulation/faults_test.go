package simulation

import (
	"context"
	"slices"
	"strings"
	"testing/synctest"
	"time"

	"shoal/streams/api"
	"shoal/streams/cluster/clustertest"
	"shoal/streams/files"
)

const maxNodes = 6

func (h *history) crash(n *clustertest.Node) {
	switch h.IntN(6) {
	case 0: // all at the same moment
		for _, n := range h.Nodes() {
			n.Disk.PowerCut()
		}
		for _, n := range h.Nodes() {
			n.PowerCut()
		}
		for _, n := range h.Nodes() {
			n.Start()
		}
	case 1: // in the middle of a later change, perhaps during the recovery
		h.Note("%s fails soon", n.Name)
		n.Disk.FailAfter(h.IntN(30))
		time.Sleep(300 * time.Millisecond)
		n.PowerCut()
		n.Disk.PowerCut()
	default:
		if pick(h, n.PowerCut, n.Kill, n.Stop)(); h.IntN(2) == 0 {
			n.Start()
		}
	}
}

func (h *history) cut(n *clustertest.Node) {
	other, kind := pick(h, h.Nodes()...), pick(h, "alone", "pair", "one way", "bridge", "reset")
	switch h.Note("cut %s, %s: %s", n.Name, other.Name, kind); kind {
	case "alone":
		h.Isolate(n)
	case "pair":
		h.Isolate(n, other)
	case "one way":
		h.Network.Cut(n.Name, other.Name)
	case "bridge":
		h.Isolate(n)
		h.Network.Heal(n.Name, other.Name)
		h.Network.Heal(other.Name, n.Name)
	case "reset":
		h.Network.Reset(n.Name)
	}
}

func (h *history) troubleDisk(n *clustertest.Node) {
	switch h.IntN(3) {
	case 0:
		h.Note("the disk of %s hangs", n.Name)
		h.speeds[n].hangsUntil.Store(time.Now().Add(3 * time.Second).UnixNano())
	case 1:
		h.Note("the disk of %s is full", n.Name)
		n.Disk.SetCapacity(n.Disk.Used() + h.Int64N(200<<10))
	case 2:
		if h.victim != nil {
			h.damage(h.victim, "g")
		}
	}
}

func (h *history) loseData(n *clustertest.Node) {
	switch n.PowerCut(); h.IntN(3) {
	case 0:
		h.Note("%s loses its disk", n.Name)
		n.LoseDisk()
	case 1:
		h.damage(n, "journal")
	case 2:
		for range 4 {
			h.damage(n, "g")
		}
	}
	if h.IntN(2) == 0 {
		n.Start()
	}
}

// damage spoils a file of a shared group or of the journal.
func (h *history) damage(n *clustertest.Node, prefix string) {
	choice, how := h.Int(), pick(h, "flip", "cut", "remove")
	synctest.Wait()
	names, _ := files.List(n.Disk.FS(), prefix)
	if names = slices.DeleteFunc(names, func(name string) bool { return strings.HasPrefix(name, "g1-") }); len(names) == 0 {
		return
	}
	name := names[choice%len(names)]
	if prefix == "journal" && how == "flip" { // Damage in a spare page would strike in a later episode.
		name = prefix
	}
	switch h.Note("%s %s on %s", how, name, n.Name); how {
	case "flip":
		n.Disk.FlipBit(name, int64(choice))
	case "cut":
		n.Disk.Put(name, n.Disk.Bytes(name)[:10])
	case "remove":
		files.Remove(n.Disk.FS(), name)
	}
}

// mend ends all faults of the network and of one node.
func (h *history) mend(n *clustertest.Node) {
	h.Note("mend %s", n.Name)
	h.Network.HealAll()
	n.Disk.SetCapacity(-1)
	if c := n.Cluster(); c == nil || c.Engine() == nil || c.Engine().Err() != nil {
		n.Kill()
		n.Start()
	}
}

// request makes a request of an operator in the background. It may fail.
func (h *history) request(n *clustertest.Node) {
	const account = clustertest.Account
	config, peer := pick(h, h.clients...).config, pick(h, h.Nodes()...).Name
	if config.Replicas = pick(h, 1, 2, 3, 3, 3, 4, 5); h.victim != nil {
		config.Replicas = max(config.Replicas, 3)
	}
	kind := pick(h, "scale", "scale", "scale", "remove peer", "cancel", "step down", "catalog", "drain", "create", "delete", "grow")
	h.Note("%s at %s: %s, %d replicas, %s", kind, n.Name, config.Name, config.Replicas, peer)
	if kind == "grow" && len(h.Nodes()) < maxNodes {
		h.addNode()
	}
	c := n.Cluster()
	if c == nil {
		return
	}
	h.requests.Go(func() {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		defer cancel()
		switch kind {
		case "scale":
			c.Update(ctx, account, clustertest.Config(config))
		case "remove peer":
			c.RemovePeer(ctx, account, config.Name, peer)
		case "cancel":
			c.CancelMove(ctx, account, config.Name)
		case "step down":
			c.StepDown(ctx, account, config.Name, "")
		case "catalog":
			c.StepDownCatalog(ctx, "")
		case "drain":
			c.Drain(ctx)
			c.Undrain()
		case "create":
			c.Create(ctx, account, clustertest.Config(api.StreamConfig{Name: "TEMP", Replicas: 3}), time.Time{})
		case "delete":
			c.Delete(ctx, account, "TEMP")
		}
	})
}
