package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"shoal/streams/api"
	"shoal/streams/backup"
	"shoal/streams/state"
)

const (
	smallBacklog   = 256 // messages that are not worth another round before the cutover
	followInterval = 100 * time.Millisecond
	maxDeleted     = 1 << 20 // sequences in one response or one entry
)

// ErrStillFenced is part of the error of an import that could not undo its cutover.
var ErrStillFenced = errors.New("the cutover could not be undone: give the origin's stream its subjects back and resume its consumers")

// Options configure an import. All are optional. The callbacks run in the goroutine of [Import].
type Options struct {
	// Cutover stops the origin from taking and delivering messages before the last ones are copied. Without
	// it, the origin is only read.
	Cutover bool
	// Hold is called each time the copy has caught up. The import follows the origin while it reports true.
	Hold func() bool
	// Progress reports the number of copied messages and an estimate of the total.
	Progress func(copied, total uint64)
	// Note reports something that the operator should know.
	Note func(text string)
}

// Report describes a finished import.
type Report struct {
	State   api.StreamState // of the new stream
	Cutover time.Duration   // from the first change to the origin until the target served the stream
	Behind  uint64          // messages that the origin took after the end of the copy
}

type importer struct {
	Options
	origin  server
	created time.Time
	fence   fence
	archive *backup.Writer
	flushed time.Time

	copied       seqSet
	lastSeq      uint64 // the origin is read up to here
	count, total uint64
}

// Import copies a stream that the target does not have yet. If it fails, it undoes its changes to both servers.
func Import(ctx context.Context, from, to *nats.Conn, stream string, o Options) (report Report, err error) {
	origin := server{ctx: ctx, conn: from, role: "origin", stream: stream}
	im := &importer{Options: o, origin: origin, fence: fence{origin: origin}}
	info, err := origin.info(false)
	if err != nil {
		return report, err
	}
	out, err := im.begin(server{ctx: ctx, conn: to, role: "target", stream: stream}, info)
	if err != nil {
		return report, err
	}
	err = im.catchUp(&info.State)
	caughtUp := time.Now()
	if err == nil && o.Cutover {
		err = im.fence.raise(im.note)
	}
	if err == nil {
		err = im.finish()
	}
	var created streamInfo
	if err = cmp.Or(err, out.end(&created)); err != nil {
		if failure := im.fence.lower(); failure != nil {
			err = fmt.Errorf("%w; %w (%w)", err, ErrStillFenced, failure)
		}
		return report, err
	}
	if report.State = created.State; o.Cutover {
		report.Cutover = time.Since(caughtUp)
	}
	if info, err = origin.uncancelled().info(false); err != nil {
		im.note("cannot check whether the origin has newer messages: %v", err)
	}
	if info.Config["mirror"] == nil && info.Config["sources"] == nil { // otherwise the copy fetches them itself
		report.Behind = max(info.State.LastSeq, im.lastSeq) - im.lastSeq
	}
	return report, nil
}

func (im *importer) note(format string, args ...any) {
	if im.Note != nil {
		im.Note(fmt.Sprintf(format, args...))
	}
}

// begin starts the restore.
func (im *importer) begin(target server, info *streamInfo) (upload, error) {
	if strings.HasPrefix(string(info.Config["subjects"]), `["`+movedPrefix) {
		return upload{}, errors.New("origin: the stream was already cut over; to import it again, give it its subjects back and resume its consumers")
	}
	if replicas := string(info.Config["num_replicas"]); replicas != "1" {
		im.note("the copy has 1 replica instead of %s", replicas)
	}
	delete(info.Config, "num_replicas")
	delete(info.Config, "placement")
	out, err := target.upload(backupHead{info.Config, info.State})
	im.archive, im.created = backup.NewWriter(out), info.Created
	return out, err
}

// catchUp copies in rounds until the backlog is small or no longer shrinks, and Hold lets it end.
func (im *importer) catchUp(s *api.StreamState) error {
	for previous := uint64(math.MaxUint64); ; {
		err := im.copyUpTo(s)
		if err == nil {
			s, err = im.state(false)
		}
		if err != nil {
			return err
		}
		backlog := s.LastSeq - im.lastSeq
		if (backlog <= smallBacklog || backlog >= previous) && (im.Hold == nil || !im.Hold()) {
			return nil
		}
		if previous = backlog; backlog <= smallBacklog {
			if err := im.origin.sleep(followInterval); err != nil {
				return err
			}
		}
	}
}

func (im *importer) state(withDeleted bool) (*api.StreamState, error) {
	info, err := im.origin.info(withDeleted)
	// The replicas of a stream may differ slightly about its creation time.
	if err == nil && (info.Created.Sub(im.created) > time.Second || info.State.LastSeq < im.lastSeq) {
		err = errors.New("origin: the stream was replaced or lost messages during the import")
	}
	return &info.State, err
}

// copyUpTo brings the copy to the first and last sequence of s.
func (im *importer) copyUpTo(s *api.StreamState) error {
	next := max(im.lastSeq+1, s.FirstSeq)
	im.total, im.lastSeq = im.count+min(s.Msgs, s.LastSeq-im.lastSeq), s.LastSeq
	im.copied.removeBelow(s.FirstSeq)
	if err := im.writeState(s.FirstSeq, nil); err != nil {
		return err
	}
	if im.count == 0 && next <= s.FirstSeq && s.Msgs > 0 {
		return im.origin.readAll(s.LastSeq, im.writeMessage)
	}
	return im.origin.readRange(next, s.LastSeq, im.writeMessage)
}

func (im *importer) writeState(firstSeq uint64, deleted []uint64) error {
	im.flushed = time.Now()
	s := &api.StreamState{FirstSeq: firstSeq, LastSeq: im.lastSeq, Deleted: deleted}
	return cmp.Or(im.archive.Write(backup.Entry{State: s}), im.archive.Flush())
}

func (im *importer) writeMessage(m state.Msg) error {
	im.copied.add(m.Seq)
	if im.count++; im.Progress != nil {
		im.Progress(im.count, max(im.count, im.total))
	}
	return cmp.Or(im.archive.Write(backup.Entry{Msg: m}), im.keepAlive())
}

// keepAlive sends a chunk now and then, so that a slow origin does not make the restore time out.
func (im *importer) keepAlive() error {
	if time.Since(im.flushed) < time.Second {
		return nil
	}
	return im.writeState(0, nil)
}

// finish copies the consumers, then the last messages and deletions. In this order, no consumer is ahead of the
// stream, and a work queue keeps no message that its consumer has acknowledged.
func (im *importer) finish() error {
	consumers, rewound, err := im.origin.positions()
	if err != nil {
		return err
	}
	for _, name := range rewound {
		im.note("consumer %s continues at its ack floor; later messages are delivered again", name)
	}
	for _, c := range consumers {
		if until, ok := im.fence.paused[c.Name]; ok {
			c.Config.PauseUntil = until
		}
		if err := im.archive.Write(backup.Entry{Consumer: c}); err != nil {
			return err
		}
	}
	s, err := im.state(false)
	if err == nil && s.NumDeleted > 0 && s.NumDeleted <= maxDeleted {
		s, err = im.state(true)
	}
	if err == nil {
		err = im.copyUpTo(s)
	}
	if err == nil {
		err = im.copyDeletions(s)
	}
	if err != nil {
		return err
	}
	return im.archive.Close()
}

// copyDeletions removes the copied messages that the origin has deleted since. If the state does not list all
// gaps, it reads the stream again to find them.
func (im *importer) copyDeletions(s *api.StreamState) error {
	var gone []uint64
	if len(s.Deleted) >= s.NumDeleted {
		gone = slices.DeleteFunc(s.Deleted, func(seq uint64) bool { return !im.copied.has(seq) })
	} else {
		var alive seqSet
		err := im.origin.readAll(s.LastSeq, func(m state.Msg) error {
			alive.add(m.Seq)
			return im.keepAlive()
		})
		if err != nil {
			return err
		}
		gone = im.copied.without(alive)
	}
	for seqs := range slices.Chunk(gone, maxDeleted) {
		if err := im.writeState(0, seqs); err != nil {
			return err
		}
	}
	return nil
}
