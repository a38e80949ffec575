package streams

import (
	"cmp"
	"slices"

	"shoal/streams/state"
)

// maxSmallFiles is the number of small files at which they are merged.
const maxSmallFiles = 16

// cleanup asks for a seal that drops empty files and compacts others.
type cleanup struct {
	files []uint64
	size  int64 // of their live messages
}

// planCleanup selects the files that the next seal compacts. The selection goes into the log, so it may depend
// on local conditions.
func (s *sealer) planCleanup(all []state.File) {
	if c := s.cleanup.Load(); c != nil && len(c.files) > 0 || !s.replica.IsLeader() {
		return
	}
	var c cleanup
	free := freeSpace(s.opts.FS)
	for _, f := range worthCompacting(all, s.opts.SealSize, s.replica.queue.frugal.Load()) {
		// A seal in the log must be carried out, so it may only name files that are readable.
		if c.size < s.opts.SealSize && c.size+f.Live < free-free/8 && s.isIntact(f.ID) {
			c.files, c.size = append(c.files, f.ID), c.size+f.Live
		}
	}
	if len(c.files) > 0 || slices.ContainsFunc(all, func(f state.File) bool { return f.Live == 0 }) {
		s.cleanup.Store(&c)
		s.replica.queue.wake()
	}
}

func (s *sealer) isIntact(seal uint64) bool {
	a, data, index := s.archive, fileID{seal, dataFile}, fileID{seal, indexFile}
	return a.pendingSeal(seal) == nil && !a.isDamaged(data) && !a.isDamaged(index) && a.verify(index) && a.verify(data)
}

// worthCompacting returns the candidates for compaction, the cheapest first. It tolerates some garbage, because
// the oldest file of a stream with limits soon becomes empty without any copying.
func worthCompacting(all []state.File, sealSize int64, isFull bool) []state.File {
	all = slices.DeleteFunc(slices.Clone(all), func(f state.File) bool { return f.Live == 0 })
	isSmall := func(f state.File) bool { return f.Live < sealSize/8 }
	var live, garbage, small int64
	for _, f := range all {
		live, garbage = live+f.Live, garbage+f.Size-f.Live
		if isSmall(f) {
			small++
		}
	}
	isWasteful := isFull || garbage > max(2*sealSize, live/4)
	all = slices.DeleteFunc(all, func(f state.File) bool {
		return !(f.Erase || isWasteful && f.Live < f.Size/2 || small >= maxSmallFiles && isSmall(f))
	})
	slices.SortStableFunc(all, func(a, b state.File) int { return cmp.Compare(a.Live, b.Live) })
	return all
}
