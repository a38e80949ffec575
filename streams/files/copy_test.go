package files

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"shoal/streams/disk"
	"shoal/streams/disk/disktest"
)

func TestCopyReplacesAFileOnARealDisk(t *testing.T) {
	dir, err := disk.Open(t.TempDir())
	must(t, err)
	defer dir.Close()
	_, err = write(dir, "b", content(10), 10)
	must(t, err)
	for _, data := range [][]byte{nil, orders(50_000), content(bufferSize + 9)} {
		f := compress(t, dir, data, everything)
		w, err := Create(dir, "b")
		must(t, err)
		raw := f.Raw()
		must(t, Receive(dir, "b", f.Size(), f.hash, io.MultiReader(io.NewSectionReader(raw, 0, 33), io.NewSectionReader(raw, 33, raw.Size()))))
		must(t, verify(dir, "b", f.hash))
		_, err = w.Commit() // Receive has not disturbed the Writer
		must(t, err)
	}
}

func TestFailedCopyChangesNothing(t *testing.T) {
	const size = 40_000
	source := disktest.New(1)
	hash := compress(t, source.FS(), orders(size), everyThird).hash
	write(source.FS(), "b", content(size), 1000)
	a, b, flipped, newer := source.Bytes("a"), source.Bytes("b"), source.Bytes("a"), source.Bytes("a")
	flipped[frameSize+100]++
	newer[len(newer)-8]++
	join := func(parts ...[]byte) io.Reader { return bytes.NewReader(slices.Concat(parts...)) }
	for _, c := range []struct {
		name string
		r    io.Reader
		size int64
		want error // nil for a full disk
	}{
		{"empty", join(), size, disk.ErrDamaged},
		{"cut", join(a[:len(a)-1]), size, disk.ErrDamaged},
		{"extra byte", join(a, a[:1]), size, disk.ErrDamaged},
		{"endless", rand.NewChaCha8([32]byte{}), size, disk.ErrDamaged},
		{"flipped", join(flipped), size, disk.ErrDamaged},
		{"block of another file", join(b[:blockSize], a[blockSize:]), size, disk.ErrDamaged},
		{"other size", join(a), size + 1, disk.ErrDamaged},
		{"negative size", join(a), -size, disk.ErrDamaged},
		{"other file", join(b), size, disk.ErrForeign},
		{"newer", join(mendTrailer(newer)), size, disk.ErrVersion},
		{"lost connection", io.MultiReader(join(a[:99]), iotest.ErrReader(io.ErrUnexpectedEOF)), size, io.ErrUnexpectedEOF},
		{"full disk", rand.NewChaCha8([32]byte{}), 3 * size, nil},
	} {
		d := disktest.New(1)
		d.Put("a", []byte("old"))
		d.SetCapacity(2 * size)
		err := Receive(d.FS(), "a", c.size, hash, c.r)
		if disk.IsFull(err) != (c.want == nil) || c.want != nil && !errors.Is(err, c.want) || !strings.Contains(err.Error(), d.FS().Path("a")) {
			t.Errorf("%s: got %v, want %v", c.name, err, c.want)
		}
		if names, _ := d.FS().List(); len(names) != 1 || string(d.Bytes("a")) != "old" {
			t.Errorf("%s: left %v, and the file has %d bytes", c.name, names, len(d.Bytes("a")))
		}
	}
}

// After a power cut the name has the damaged file or the whole copy, and the copy if Receive has succeeded.
// That needs both syncs.
func TestPowerCutDuringCopy(t *testing.T) {
	f := compress(t, disktest.New(1).FS(), orders(40_000), everything)
	for _, dropped := range []string{"", "receive Sync", "Receive SyncDir"} {
		var failure error
		for seed := 0; seed < 140 && failure == nil; seed++ {
			d := disktest.New(uint64(seed))
			d.Put("a", []byte("damaged"))
			d.DropSyncs(dropped)
			d.FailAfter(seed % 14)
			err := Receive(d.FS(), "a", f.Size(), f.hash, f.Raw())
			d.PowerCut()
			must(t, RemoveUnfinished(d.FS(), "a"))
			if names, _ := d.FS().List(); len(names) != 1 {
				t.Fatalf("seed %d: left %v", seed, names)
			}
			if err == nil || string(d.Bytes("a")) != "damaged" {
				failure = verify(d.FS(), "a", f.hash)
			}
		}
		if (failure == nil) != (dropped == "") {
			t.Errorf("without %q: got %v", dropped, failure)
		}
	}
}
