package journal

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"go.uber.org/goleak"

	"shoal/streams/disk"
	"shoal/streams/disk/disktest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

var small = Options{SegmentSize: 8 * pageSize}

func open(t testing.TB, fs disk.FS, opts Options) *Journal {
	t.Helper()
	j, err := Open(fs, opts)
	must(t, err)
	t.Cleanup(func() { j.Close() })
	return j
}

func openDir(t testing.TB, path string) *disk.Dir {
	t.Helper()
	dir, err := disk.Open(path)
	must(t, err)
	t.Cleanup(func() { dir.Close() })
	return dir
}

// one returns a batch of one record.
func one(group uint16, index uint64, size int) []Record {
	return []Record{{Group: group, Index: index, Data: bytes.Repeat([]byte{byte(index)}, size)}}
}

func equal(a, b []Record) bool {
	return slices.EqualFunc(a, b, func(a, b Record) bool {
		return a.Group == b.Group && a.Kind == b.Kind && a.Index == b.Index && a.Term == b.Term && bytes.Equal(a.Data, b.Data)
	})
}

// image returns the content of all files.
func image(d *disktest.Disk) map[string][]byte {
	files := map[string][]byte{}
	names, _ := d.FS().List()
	for _, name := range names {
		files[name] = d.Bytes(name)
	}
	return files
}

func TestWaitingCallersShareOneSync(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := disktest.New(1)
		j := open(t, d.FS(), small)
		must(t, j.Reserve(3*pageSize))
		before, resume := d.Syncs(), d.Hang()
		results := make(chan error, 20)
		for i := range uint64(20) {
			go func() { results <- j.Append(one(0, i, 10)) }()
		}
		synctest.Wait()
		if len(results) > 0 || j.Stats().Syncs != 0 || j.Err() != nil {
			t.Error("Append has returned while the disk hangs")
		}
		resume()
		for range 20 {
			must(t, <-results)
		}
		if n := d.Syncs() - before; n != 2 {
			t.Errorf("%d syncs, want one for the first caller and one for all others", n)
		}
	})
}

func TestConcurrentUse(t *testing.T) {
	d := disktest.New(1)
	j := open(t, d.FS(), Options{SegmentSize: 4 * pageSize, Spare: 8 * pageSize})
	var callers sync.WaitGroup
	var last [4][]Record
	for group := range uint16(len(last)) {
		callers.Go(func() {
			defer j.Close() // The first caller to finish interrupts the others.
			for i := range uint64(100) {
				batch := one(group, i, int(i)*70)
				if err := j.Append(batch); err == ErrClosed {
					return
				}
				last[group] = batch
				got, err := j.Read(group, i, i+1)
				err = errors.Join(err, j.Release(group, i), j.Reserve(pageSize), j.Trim(int64(i%20)*pageSize))
				if !errors.Is(err, ErrClosed) && (err != nil || !equal(got, batch)) {
					t.Errorf("group %d, record %d: read %d records, error %v", group, i, len(got), err)
				}
			}
		})
	}
	callers.Wait()
	d.PowerCut()
	j = open(t, d.FS(), small)
	for group, want := range last {
		if got := j.Recovered(uint16(group)); !equal(got[max(0, len(got)-1):], want) {
			t.Errorf("group %d does not end with its last record", group)
		}
	}
}

func TestSpareSegments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const segment, spare = 64 * pageSize, 128 * pageSize
		d := disktest.New(1)
		j := open(t, d.FS(), Options{SegmentSize: segment, Spare: spare})
		for _, c := range []struct {
			name               string
			size               int
			capacity, segments int64
		}{
			{"hardly used", 1, -1, 1},
			{"disk almost full", 5 * pageSize, 6 * segment, 1},
			{"in use", 5 * pageSize, -1, 3},
		} {
			d.SetCapacity(c.capacity)
			must(t, j.Append(one(0, 0, c.size)))
			synctest.Wait()
			if got := j.Stats().Size; got != pageSize+c.segments*segment || got != d.Used() {
				t.Errorf("%s: size %d, want %d segments", c.name, got, c.segments)
			}
		}
		must(t, j.Trim(0))
		if d.Used() != pageSize+segment {
			t.Errorf("%d bytes are left after Trim", d.Used())
		}
	})
}

func TestFullDisk(t *testing.T) {
	d := disktest.New(1)
	must(t, open(t, d.FS(), small).Reserve(10*pageSize))
	d.SetCapacity(0)
	d.PowerCut()
	j := open(t, d.FS(), small)
	for i := range uint64(50) {
		must(t, j.Append(one(0, i, 100)))
		must(t, j.Release(0, i))
	}
	large := one(0, 50, 20*pageSize)
	if err := j.Append(large); !disk.IsFull(err) {
		t.Fatalf("got %v, want a full disk", err)
	}
	d.SetCapacity(-1)
	must(t, j.Append(large))
}

func TestFailedSyncIsFinal(t *testing.T) {
	d := disktest.New(1)
	j := open(t, d.FS(), small)
	must(t, j.Reserve(1))
	syncs := d.Syncs()
	d.FailSync()
	for i, err := range []error{j.Append(one(0, 0, 1)), j.Append(one(0, 1, 1)), j.Reserve(1), j.Release(0, 9), j.Trim(0), j.Err()} {
		if err == nil || !strings.Contains(err.Error(), "journal-0001") {
			t.Errorf("call %d: got %v, want the failure", i, err)
		}
	}
	if j.Close(); d.Syncs() != syncs {
		t.Error("the journal has synced again")
	}
}

func TestUnusableFiles(t *testing.T) {
	store := func() *disktest.Disk {
		d := disktest.New(1)
		must(t, open(t, d.FS(), small).Append(one(0, 1, 10*pageSize)))
		d.Kill()
		return d
	}
	newer := func(_ *disktest.Disk, b []byte) {
		b[12]++
		le.PutUint32(b, checksum(b, 0))
	}
	for _, c := range []struct {
		name, file string
		change     func(*disktest.Disk, []byte)
		want       error
	}{
		{"newer head", "journal", newer, disk.ErrVersion},
		{"newer segment", "journal-0002", newer, disk.ErrVersion},
		{"other node", "journal-0002", func(_ *disktest.Disk, b []byte) { copy(b, store().Bytes("journal-0002")) }, disk.ErrForeign},
		{"other segment", "journal-0002", func(d *disktest.Disk, b []byte) { copy(b, d.Bytes("journal-0001")) }, disk.ErrDamaged},
		{"misplaced page", "journal-0001", func(_ *disktest.Disk, b []byte) { copy(pageOf(b, 3), pageOf(b, 2)) }, disk.ErrDamaged},
		{"last page", "journal-0002", func(_ *disktest.Disk, b []byte) { pageOf(b, 4)[30]++ }, disk.ErrDamaged},
	} {
		d := store()
		data := d.Bytes(c.file)
		c.change(d, data)
		d.Put(c.file, data)
		before := image(d)
		if _, err := Open(d.FS(), small); !errors.Is(err, c.want) || !strings.HasPrefix(err.Error(), d.FS().Path(c.file)+" ") {
			t.Errorf("%s: got %v, want %s %v", c.name, err, c.file, c.want)
		}
		if !maps.EqualFunc(before, image(d), bytes.Equal) {
			t.Errorf("%s: the files have changed", c.name)
		}
	}
}

func TestReadReportsDamage(t *testing.T) {
	d := disktest.New(1)
	j := open(t, d.FS(), small)
	must(t, j.Append(one(0, 1, 100)))
	d.FlipBit("journal-0001", 8*(pageSize+60))
	if _, err := j.Read(0, 1, 2); !errors.Is(err, disk.ErrDamaged) {
		t.Errorf("got %v, want damage", err)
	}
}

// TestKill kills a real process that writes to a real disk.
func TestKill(t *testing.T) {
	const variable = "SHOAL_TEST_JOURNAL"
	batch := func(i uint64) []Record { return one(0, i, int(i*77_777%400_000)) }
	if path := os.Getenv(variable); path != "" {
		j := open(t, openDir(t, path), Options{SegmentSize: 512 << 10, Spare: 1 << 20})
		var next uint64
		for _, r := range j.Recovered(0) {
			next = r.Index + 1
		}
		for i := next; i < next+1000; i++ {
			must(t, j.Append(batch(i)))
			fmt.Println(i)
			must(t, j.Release(0, i))
		}
		return
	}
	path := t.TempDir()
	for round := range 4 {
		child := exec.Command(os.Args[0], "-test.run=^TestKill$")
		child.Env = append(os.Environ(), variable+"="+path)
		out, err := child.StdoutPipe()
		must(t, err)
		must(t, child.Start())
		var acknowledged uint64
		for n, lines := 0, bufio.NewScanner(out); lines.Scan(); n++ {
			if _, err := fmt.Sscan(lines.Text(), &acknowledged); err != nil && lines.Text() != "PASS" {
				t.Error(lines.Text())
			}
			if n == 3*round+1 {
				child.Process.Kill()
			}
		}
		child.Wait()
		dir := openDir(t, path)
		j := open(t, dir, Options{})
		got := j.Recovered(0)
		if len(got) == 0 || got[0].Index > acknowledged || got[len(got)-1].Index < acknowledged {
			t.Fatalf("record %d is lost", acknowledged)
		}
		for i := range got {
			if !equal(got[i:i+1], batch(got[0].Index+uint64(i))) {
				t.Fatalf("record %d is wrong", got[i].Index)
			}
		}
		must(t, errors.Join(j.Close(), dir.Close()))
	}
}

// FuzzOpen overwrites bytes in a page and mends its checksum, so that the change reaches the decoders.
func FuzzOpen(f *testing.F) {
	f.Add(uint8(0), uint16(46), []byte{9})
	f.Add(uint8(2), uint16(pageHeader), []byte{255, 255, 255, 255})
	f.Add(uint8(3), uint16(14), []byte{15})
	f.Fuzz(func(t *testing.T, page uint8, offset uint16, patch []byte) {
		d := disktest.New(1)
		j := open(t, d.FS(), Options{SegmentSize: 4 * pageSize})
		must(t, errors.Join(j.Append(one(0, 1, 9)), j.Append(one(0, 2, 2*pageSize)), j.Append(one(1, 1, 0))))
		d.Kill()
		l, at, seed := j.label, 0, uint32(0)
		if page %= 9; page > 0 {
			l.number, at = 1+uint16(page-1)/4, int(page-1)%4
		}
		if at > 0 {
			seed = l.seed(at)
		}
		data := d.Bytes(fileName(l.number))
		copy(pageOf(data, at)[offset%pageSize:], patch)
		le.PutUint32(pageOf(data, at), checksum(pageOf(data, at), seed))
		d.Put(fileName(l.number), data)

		j, err := Open(d.FS(), small)
		if errors.Is(err, disk.ErrDamaged) || errors.Is(err, disk.ErrVersion) || errors.Is(err, disk.ErrForeign) {
			return
		}
		must(t, err)
		if _, err := j.Read(0, 0, 9); !errors.Is(err, disk.ErrDamaged) {
			must(t, err)
		}
		must(t, errors.Join(j.Append(one(0, 3, pageSize)), j.Release(0, 4), j.Close()))
	})
}

func FuzzRecords(f *testing.F) {
	f.Add(make([]byte, 2*recordHeader))
	f.Add(append([]byte{3}, make([]byte, recordHeader+2)...))
	f.Fuzz(func(t *testing.T, b []byte) {
		records, ok := parseRecords(b)
		if !ok {
			return
		}
		e, encoded := encoder{records: records}, make([]byte, len(b))
		for piece := range slices.Chunk(encoded, 7) {
			e.fill(piece)
		}
		if again, _ := parseRecords(encoded); !equal(again, records) {
			t.Errorf("got %v, want %v", again, records)
		}
	})
}

// BenchmarkAppend compares the journal with a bare write and sync of the same pages.
func BenchmarkAppend(b *testing.B) {
	for _, size := range []int{128, 64 << 10, 1 << 20} {
		for _, mode := range []string{"bare", "recycled", "growing"} {
			b.Run(fmt.Sprint(size, "/", mode), func(b *testing.B) {
				j := open(b, openDir(b, b.TempDir()), Options{Spare: 16 << 20})
				if mode != "growing" {
					must(b, j.Reserve(64<<20))
					must(b, j.Reserve(0))
				}
				batch, pages := one(0, 0, size), disk.Pages(pagesFor(int64(size)))
				b.SetBytes(int64(size))
				b.ReportAllocs()
				for i := 0; b.Loop(); i += len(pages) {
					if mode == "bare" {
						f := j.ring.segments[i>>21%16].file
						_, err := f.WriteAt(pages, int64(i%(2<<20)))
						must(b, errors.Join(err, f.Sync()))
						continue
					}
					must(b, j.Append(batch))
					if mode == "recycled" && j.Stats().Used > 32<<20 {
						must(b, j.Release(0, 1))
					}
				}
			})
		}
	}
}

func BenchmarkOpen(b *testing.B) {
	dir := openDir(b, b.TempDir())
	j := open(b, dir, Options{})
	for i := range uint64(64) {
		must(b, j.Append(one(0, i, 512<<10)))
	}
	b.SetBytes(32 << 20)
	for b.Loop() {
		must(b, j.Close())
		j = open(b, dir, Options{})
		j.Recovered(0)
	}
}
