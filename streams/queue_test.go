package streams

import (
	"bytes"
	"testing"
)

func TestFinishedEntryIsNotOverwritten(t *testing.T) {
	q := newQueue(maxRoundSize)
	var entries, copies [][]byte
	for i, size := range []int{10, maxDraftSize, maxDraftSize, 10, 2 * maxDraftSize, 10} {
		d := q.newDraft()
		d.entry = append(d.entry, bytes.Repeat([]byte{byte(i)}, size)...)
		copies = append(copies, bytes.Clone(d.entry))
		entries = append(entries, d.finish())
		if want := size >= maxDraftSize; d.shared != want {
			t.Errorf("entry %d of %d bytes: shared is %v", i, size, d.shared)
		}
		q.recycle(d)
	}
	for i := range entries {
		if !bytes.Equal(entries[i], copies[i]) {
			t.Errorf("entry %d has changed", i)
		}
	}
}
