package streams

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"shoal/streams/disk"
	"shoal/streams/files"
	"shoal/streams/group"
)

const (
	// healInterval is the time between attempts to fetch a damaged file, and from a seal to the comparison of its hashes.
	healInterval = time.Second
	// compareInterval is the time between comparisons while nothing is sealed.
	compareInterval = 30 * time.Second
)

// healer is the goroutine of a member that fetches sealed files from the other members and compares their hashes.
type healer struct {
	member   *member
	wake     chan struct{}
	jobs     chan *fetchJob
	diverged atomic.Pointer[archive] // differs from that of a majority

	differing map[NodeID]bool // the peers whose difference has been reported
}

// fetchJob asks for the files of a snapshot: the one that the leader offers, or else one that fits the log.
type fetchJob struct {
	offer      group.Message
	own        group.Snapshot
	applied    uint64
	damaged    manifest // the files of own that have failed a check
	isDiverged bool     // own is wrong

	isDone   atomic.Bool // publishes the results
	snapshot group.Snapshot
	err      error
}

func newHealer(m *member) *healer {
	return &healer{member: m, wake: make(chan struct{}, 1), jobs: make(chan *fetchJob, 1), differing: map[NodeID]bool{}}
}

// noteDamage does not log. A replica that is behind may lack a file that the rest of the log makes useless.
func (h *healer) noteDamage(fileID, error) { signal(h.wake) }

func (h *healer) run() {
	timer, isSoon := time.NewTimer(compareInterval), false
	defer timer.Stop()
	for {
		select {
		case <-h.member.lifetime.Done():
			return
		case job := <-h.jobs:
			job.err = h.fetchSnapshot(job)
			job.isDone.Store(true)
			signal(h.member.inbox.ready)
		case <-h.wake:
			if h.heal(); !isSoon {
				isSoon = true
				timer.Reset(healInterval)
			}
		case <-timer.C:
			h.compare()
			if isSoon = !h.heal(); isSoon {
				timer.Reset(healInterval)
			} else {
				timer.Reset(compareInterval)
			}
		}
	}
}

// source returns a source that asks the voters.
func (h *healer) source() *source {
	var voters []MemberID
	for _, m := range h.member.Status().Members {
		if m.Voter {
			voters = append(voters, m.ID)
		}
	}
	return newSource(h.member.Replica, voters)
}

// heal replaces the damaged files of a running replica, and reports whether none is left.
func (h *healer) heal() bool {
	a := h.member.archive.Load()
	if a == nil {
		return true
	}
	from := h.source()
	for i, l := range a.damagedFiles() {
		if len(h.jobs) == 0 && from.fetch(l, i) == nil {
			a.closeFile(l.ID)
			a.verify(l.ID)
			h.noteHealed(l)
		}
	}
	return len(a.damagedFiles()) == 0
}

func (h *healer) noteHealed(l listing) {
	m := h.member
	m.engine.meter.healed.Add(1)
	m.log.Warn("Replaced a damaged or missing file with a copy from another replica; check the disk", "file", m.engine.opts.FS.Path(l.ID.name(m.group)))
}

// fetchSnapshot selects the job's snapshot and copies the files that are not here, from several peers at once.
func (h *healer) fetchSnapshot(job *fetchJob) error {
	from := h.source()
	if offer := job.offer.GetSnapshot(); offer != nil {
		job.snapshot = group.Snapshot{Index: offer.GetMetadata().GetIndex(), Data: offer.GetData()}
		from = newSource(h.member.Replica, append([]MemberID{job.offer.GetFrom()}, offer.GetMetadata().GetConfState().GetVoters()...))
	} else if err := job.choose(from.snapshots()); err != nil {
		return err
	}
	wanted, err := parseManifest(job.snapshot.Data)
	if err != nil {
		return err
	}
	own, _ := parseManifest(job.own.Data) // Without it, all files are verified.
	// The checkpoint comes first, because the peers delete it at their next seal.
	slices.Reverse(wanted)
	errs := make([]error, max(1, len(from.peers)))
	var next atomic.Int64
	var workers sync.WaitGroup
	for worker := range errs {
		workers.Go(func() {
			for i := next.Add(1) - 1; i < int64(len(wanted)) && errs[worker] == nil; i = next.Add(1) - 1 {
				errs[worker] = h.provide(wanted[i], own, job, func() error { return from.fetch(wanted[i], worker) })
			}
		})
	}
	workers.Wait()
	return cmp.Or(errs...)
}

// choose selects the newest snapshot from which the log goes on.
func (job *fetchJob) choose(others map[NodeID]group.Snapshot) error {
	if !job.isDiverged {
		job.snapshot = job.own
	}
	for _, s := range others {
		if s.Index > job.snapshot.Index && s.Index >= job.own.Index && s.Index <= job.applied {
			job.snapshot = s
		}
	}
	if job.snapshot.Index == 0 {
		return errors.New("no other replica has a snapshot that fits the log")
	}
	return nil
}

// provide calls fetch unless an intact copy of the file is here. It sets a file with another hash aside.
func (h *healer) provide(l listing, own manifest, job *fetchJob, fetch func() error) error {
	if l.Obsolete {
		return nil
	}
	fs, name := h.member.engine.opts.FS, l.ID.name(h.member.group)
	_, isOwn := own.find(l.ID)
	_, isDamaged := job.damaged.find(l.ID)
	f, err := files.Open(fs, name, l.Hash)
	if err == nil {
		if !isOwn || isDamaged || l.ID.Kind == checkpointFile {
			err = f.Verify()
		}
		f.Close()
	}
	if !isDamage(err) {
		return err
	}
	if errors.Is(err, disk.ErrForeign) {
		if _, err := files.MoveAside(fs, name); err != nil {
			return err
		}
	}
	switch err = fetch(); {
	case err == nil && isOwn:
		h.noteHealed(l)
	case err == errReclaimed && l.ID.Kind == dataFile: // Committed entries after the snapshot remove its messages.
		return nil
	case err != nil:
		return fmt.Errorf("fetch %s: %w", fs.Path(name), err)
	}
	return nil
}

// compare checks the hashes of the sealed files against those of the voters. The same log must give the same files, so
// each difference is an alarm. If a majority agrees on another hash, this replica is the wrong one.
func (h *healer) compare() {
	m := h.member
	a, snapshot := m.archive.Load(), m.snapshot.Load()
	if a == nil || snapshot == nil || len(snapshot.Data) == 0 {
		return
	}
	own, _ := parseManifest(snapshot.Data) // It is loaded.
	from, votes := h.source(), map[listing]int{}
	for node, s := range from.snapshots() {
		theirs, _ := parseManifest(s.Data)
		theirs = slices.DeleteFunc(theirs, func(l listing) bool {
			mine, ok := own.find(l.ID)
			return !ok || l.Obsolete || mine.Hash == l.Hash
		})
		if len(theirs) > 0 && !h.differing[node] {
			m.engine.meter.mismatches.Add(1)
			m.log.Error("Two replicas have sealed different files from the same log; check the servers' memory, and report this",
				"file", a.fs.Path(theirs[0].ID.name(m.group)), "peer", strconv.FormatUint(node, 16))
		}
		h.differing[node] = len(theirs) > 0
		for _, l := range theirs {
			if votes[l]++; votes[l] > from.voters/2 {
				h.diverged.Store(a)
				signal(m.inbox.ready)
			}
		}
	}
}
