package streams

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"time"

	"shoal/streams/files"
	"shoal/streams/group"
)

const (
	pieceSize       = 1 << 20
	pieceTimeout    = 10 * time.Second
	snapshotTimeout = time.Second
)

// The operations of a peerRequest.
const (
	// askSnapshot gets the index (8 bytes) and the manifest of the replica's snapshot.
	askSnapshot = 1 + iota
	// askPiece gets one byte of status, and up to pieceSize bytes of a file as they are on the disk.
	askPiece
)

// The statuses of a piece.
const (
	pieceFound = iota
	pieceMissing
	pieceReclaimed
)

var (
	errMissing   = errors.New("no other replica has an intact copy")
	errReclaimed = errors.New("the other replicas no longer need the file")
)

// peerRequest is a request from one engine to another. Its fields are exported for encoding/binary.
type peerRequest struct {
	Op     uint8
	Group  uint32
	File   listing
	Offset int64
}

// Answer handles a request that another engine has passed to [Network.Call].
func (e *Engine) Answer(request []byte) ([]byte, error) {
	var q peerRequest
	if _, err := binary.Decode(request, binary.LittleEndian, &q); err != nil || q.File.ID.Kind > checkpointFile || q.Offset < 0 {
		return nil, errors.New("malformed request for a sealed file")
	}
	r := e.Replica(q.Group)
	if r == nil || r.member == nil {
		return nil, fmt.Errorf("this server has no replica of group %d", q.Group)
	}
	switch snapshot := r.member.snapshot.Load(); {
	case q.Op == askPiece:
		return r.readPiece(q.File, q.Offset), nil
	case q.Op != askSnapshot:
		return nil, fmt.Errorf("unknown request %d", q.Op)
	case snapshot == nil:
		return nil, errors.New("the replica is being repaired")
	default:
		return append(binary.LittleEndian.AppendUint64(nil, snapshot.Index), snapshot.Data...), nil
	}
}

// readPiece also works during a repair: the peer names the hash that it wants, and checks it.
func (r *Replica) readPiece(l listing, offset int64) []byte {
	f, err := files.Open(r.engine.opts.FS, l.ID.name(r.group), l.Hash)
	if err != nil {
		if a := r.archive.Load(); a != nil && a.isReclaimed(l.ID) {
			return []byte{pieceReclaimed}
		}
		return []byte{pieceMissing}
	}
	defer f.Close()
	piece := make([]byte, 1+min(pieceSize, max(0, f.Raw().Size()-offset)))
	if n, _ := f.Raw().ReadAt(piece[1:], offset); n < len(piece)-1 {
		return []byte{pieceMissing}
	}
	return piece
}

// source reads from the other replicas of a group. It is safe for concurrent use.
type source struct {
	replica *Replica
	voters  int
	peers   []NodeID
	isDown  []atomic.Bool // by peer; one that has not answered is not asked again
}

func newSource(r *Replica, voters []MemberID) *source {
	s := &source{replica: r, voters: len(voters), isDown: make([]atomic.Bool, len(voters))}
	for _, id := range voters {
		if node := NodeOf(id); node != r.engine.ID() && !slices.Contains(s.peers, node) {
			s.peers = append(s.peers, node)
		}
	}
	return s
}

func (s *source) call(peer int, timeout time.Duration, q peerRequest) ([]byte, error) {
	ctx, cancel := context.WithTimeout(s.replica.lifetime, timeout)
	defer cancel()
	q.Group = s.replica.group
	request, _ := binary.Append(nil, binary.LittleEndian, q) // It has a fixed size.
	return s.replica.engine.opts.Network.Call(ctx, s.peers[peer], request)
}

// snapshots returns the snapshots of the peers that answer.
func (s *source) snapshots() map[NodeID]group.Snapshot {
	all := map[NodeID]group.Snapshot{}
	for i, node := range s.peers {
		if b, err := s.call(i, snapshotTimeout, peerRequest{Op: askSnapshot}); err == nil && len(b) >= 8 {
			all[node] = group.Snapshot{Index: binary.LittleEndian.Uint64(b), Data: b[8:]}
		}
	}
	return all
}

// fetch copies a file from the first peer that has it intact. first selects the peer to begin with.
func (s *source) fetch(l listing, first int) error {
	result := errMissing
	for i := range s.peers {
		d := &download{source: s, peer: (first + i) % len(s.peers), file: l}
		if s.isDown[d.peer].Load() {
			continue
		}
		switch err := files.Receive(s.replica.engine.opts.FS, l.ID.name(s.replica.group), l.Size, l.Hash, d); {
		case errors.Is(err, errReclaimed):
			result = errReclaimed
		case !errors.Is(err, errMissing) && !isDamage(err):
			return err
		}
	}
	return result
}

// download reads a file from one peer.
type download struct {
	source *source
	peer   int
	file   listing
	offset int64
	unread []byte
}

func (d *download) Read(p []byte) (int, error) {
	if len(d.unread) == 0 && d.offset%pieceSize == 0 {
		piece, err := d.source.call(d.peer, pieceTimeout, peerRequest{Op: askPiece, File: d.file, Offset: d.offset})
		switch {
		case err != nil || len(piece) == 0:
			d.source.isDown[d.peer].Store(true)
			return 0, errMissing
		case piece[0] == pieceReclaimed:
			return 0, errReclaimed
		case piece[0] != pieceFound:
			return 0, errMissing
		}
		d.unread = piece[1:]
	}
	if len(d.unread) == 0 {
		return 0, io.EOF
	}
	n := copy(p, d.unread)
	d.unread, d.offset = d.unread[n:], d.offset+int64(n)
	return n, nil
}
