// Package group is one replica of a raft group, with its log in a journal.
//
// A [Group] has no goroutine, clock or socket. Its owner passes in messages ([Group.Step]), time
// ([Group.Tick]) and entries ([Group.Propose]), and then does the [Work] that results:
//
//	for w, ok := g.Next(); ok; w, ok = g.Next() {
//		send(w.Send)
//		if err := j.Append(w.Write); err != nil { ... }
//		send(w.After)
//		apply(w.Restore, w.Apply)
//		g.Written(w)
//	}
//
// Entries and snapshots are opaque bytes. A replica has the identity of its journal. So a node that has
// lost its disk returns as a stranger, and has no vote until the group has added and promoted it.
// Start with group.go, then read work.go.
package group
