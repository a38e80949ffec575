package disktest

import (
	"slices"

	"shoal/streams/disk"
)

// page is one version of a page. It never changes, so versions of a file can share it. Nil is all zeros.
type page = *[disk.PageSize]byte

// inode is the content of a file.
type inode struct {
	pages      []page // as a reader sees them
	size       int64
	syncedSize int64
	undo       []replaced // the unsynced writes, oldest first
}

// replaced is a version of a page that may still be the one on the disk.
type replaced struct {
	at  int64
	old page
}

func (n *inode) read(p []byte, offset int64) int {
	p = p[:max(0, min(int64(len(p)), n.size-offset))]
	for rest := p; len(rest) > 0; {
		from := n.pages[offset/disk.PageSize]
		if from == nil {
			from = new([disk.PageSize]byte)
		}
		c := copy(rest, from[offset%disk.PageSize:])
		rest, offset = rest[c:], offset+int64(c)
	}
	return len(p)
}

func (n *inode) write(p []byte, offset int64) {
	for len(p) > 0 {
		at := offset / disk.PageSize
		for int64(len(n.pages)) <= at {
			n.pages = append(n.pages, nil)
		}
		old, next := n.pages[at], new([disk.PageSize]byte)
		if old != nil && (offset%disk.PageSize != 0 || len(p) < disk.PageSize) {
			*next = *old
		}
		c := copy(next[offset%disk.PageSize:], p)
		n.pages[at], n.undo = next, append(n.undo, replaced{at, old})
		p, offset = p[c:], offset+int64(c)
		n.size = max(n.size, offset)
	}
}

func (n *inode) sync() { n.undo, n.syncedSize = nil, n.size }

// forget asks lose about each unsynced page and about the size, and makes the result durable.
func (n *inode) forget(lose func() bool) {
	for _, r := range slices.Backward(n.undo) {
		if lose() {
			n.pages[r.at] = r.old
		}
	}
	if n.size != n.syncedSize && lose() {
		n.size = n.syncedSize
		n.pages = n.pages[:(n.size+disk.PageSize-1)/disk.PageSize]
	}
	n.sync()
}

// link is a change of the directory: it removes the name from and adds the name to. Either may be empty.
type link struct {
	from, to string
	inode    *inode
}

func (l link) apply(names map[string]*inode) {
	delete(names, l.from)
	if l.to != "" {
		names[l.to] = l.inode
	}
}
