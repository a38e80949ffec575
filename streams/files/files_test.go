package files

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"shoal/streams/disk"
	"shoal/streams/disk/disktest"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func content(size int) []byte {
	b := make([]byte, size)
	rand.NewChaCha8([32]byte{byte(size)}).Read(b)
	return b
}

// write stores data in pieces of a size.
func write(fs disk.FS, name string, data []byte, piece int) (Hash, error) {
	w, err := Create(fs, name)
	if err != nil {
		return Hash{}, err
	}
	defer w.Abort()
	for p := range slices.Chunk(data, piece) {
		w.Write(p)
	}
	return w.Commit()
}

func verify(fs disk.FS, name string, hash Hash) error {
	f, err := Open(fs, name, hash)
	if err != nil {
		return err
	}
	defer f.Close()
	return f.Verify()
}

func TestReadAtOnARealDisk(t *testing.T) {
	dir, err := disk.Open(t.TempDir())
	must(t, err)
	defer dir.Close()
	const full = bufferSize / blockSize * blockContent
	for _, size := range []int{0, 1, blockContent - 1, blockContent, blockContent + 1, full - 1, full, 2*full + 9} {
		data := content(size)
		hash, err := write(dir, "a", data, 1000)
		must(t, err)
		f, err := Open(dir, "a", hash)
		must(t, err)
		must(t, f.Verify())
		for _, offset := range []int{0, 1, blockContent - 1, blockContent, size / 2, size, size + 1} {
			for _, length := range []int{1, 2, blockContent, size + 1} {
				got, want := make([]byte, length), data[min(size, offset):min(size, offset+length)]
				n, err := f.ReadAt(got, int64(offset))
				if !bytes.Equal(got[:n], want) || n < length && err != io.EOF || n == length && err != nil {
					t.Fatalf("size %d, %d bytes at %d: read %d bytes, error %v", f.Size(), length, offset, n, err)
				}
			}
		}
		must(t, f.Close())
	}
}

func TestSameContentGivesSameFile(t *testing.T) {
	d := disktest.New(1)
	a, _ := write(d.FS(), "a", content(10_000), 7)
	b, _ := write(d.FS(), "b", content(10_000), 10_000)
	// If this hash changes, the format needs a new version.
	const want = "8bbca1248dd8d890d1402db6bd84e7eb47b27f61a35cfd1e8135758fe083a68c"
	if a.String() != want || a != b || !bytes.Equal(d.Bytes("a"), d.Bytes("b")) {
		t.Errorf("hashes %v and %v, want equal files with %s", a, b, want)
	}
}

func TestReadAtDoesNotAllocate(t *testing.T) {
	fs := disktest.New(1).FS()
	hash, _ := write(fs, "a", content(10_000), 1000)
	f, err := Open(fs, "a", hash)
	must(t, err)
	p := make([]byte, 200)
	if n := testing.AllocsPerRun(50, func() { f.ReadAt(p, 4000) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

// mendTrailer corrects the checksum of the trailer.
func mendTrailer(b []byte) []byte {
	end := len(b) - checksumSize
	return binary.LittleEndian.AppendUint32(b[:end:end], checksum(b[len(b)-trailerSize:end], 0))
}

func TestUnusableFiles(t *testing.T) {
	d := disktest.New(1)
	fs := d.FS()
	hash, _ := write(fs, "a", content(9000), 1000)
	write(fs, "b", content(9001), 1000)
	a, b, newer := d.Bytes("a"), d.Bytes("b"), d.Bytes("a")
	newer[len(newer)-8] = compressedVersion + 1
	for _, c := range []struct {
		name string
		data []byte
		want error
	}{
		{"missing", nil, disk.ErrDamaged},
		{"empty", a[:0], disk.ErrDamaged},
		{"cut", a[:len(a)-1], disk.ErrDamaged},
		{"block-missing", a[blockSize:], disk.ErrDamaged},
		{"block-doubled", slices.Concat(a[:blockSize], a[:blockSize], a[2*blockSize:]), disk.ErrDamaged},
		{"block-of-other-file", slices.Concat(b[:blockSize], a[blockSize:]), disk.ErrDamaged},
		{"other-file", b, disk.ErrForeign},
		{"newer", mendTrailer(newer), disk.ErrVersion},
	} {
		if c.data != nil {
			d.Put(c.name, c.data)
		}
		if err := verify(fs, c.name, hash); !errors.Is(err, c.want) || !strings.HasPrefix(err.Error(), fs.Path(c.name)) {
			t.Errorf("%s: got %v, want %v", c.name, err, c.want)
		}
	}

	f, err := Open(fs, "a", hash)
	must(t, err)
	for bit := int64(0); bit < 8*int64(len(a)); bit += 401 {
		d.FlipBit("a", bit)
		_, err := f.ReadAt(make([]byte, 9000), 0)
		if bit/8 < trailerOffset(9000) && !errors.Is(err, disk.ErrDamaged) || !errors.Is(f.Verify(), disk.ErrDamaged) {
			t.Fatalf("the flipped bit %d goes unnoticed", bit)
		}
		d.FlipBit("a", bit)
	}
}

// After a power cut a file is complete or absent, and it is present if Commit has succeeded.
// That needs both syncs.
func TestPowerCut(t *testing.T) {
	data := content(10_000)
	hash, _ := write(disktest.New(1).FS(), "a", data, 1000)
	for _, dropped := range []string{"", "Commit Sync", "Commit SyncDir"} {
		var failure error
		for seed := 0; seed < 70 && failure == nil; seed++ {
			d := disktest.New(uint64(seed))
			d.DropSyncs(dropped)
			d.FailAfter(seed % 7)
			_, err := write(d.FS(), "a", data, 1000)
			d.PowerCut()
			must(t, RemoveUnfinished(d.FS(), "a"))
			if err == nil || d.Used() > 0 {
				failure = verify(d.FS(), "a", hash)
			}
		}
		if (failure == nil) != (dropped == "") {
			t.Errorf("without %q: got %v", dropped, failure)
		}
	}
}

func TestFullDiskLeavesNothing(t *testing.T) {
	for _, size := range []int{10_000, 2 * bufferSize} {
		d := disktest.New(1)
		d.SetCapacity(5000)
		if _, err := write(d.FS(), "a", make([]byte, size), 1000); !disk.IsFull(err) || d.Used() > 0 {
			t.Errorf("size %d: error %v, %d bytes left", size, err, d.Used())
		}
	}
}

func TestNames(t *testing.T) {
	d := disktest.New(1)
	for _, name := range []string{"g1", "g2", "g2.aside", "g3", "g4.tmp", "other", "other.tmp"} {
		d.Put(name, nil)
	}
	listed, _ := List(d.FS(), "g")
	aside, err := MoveAside(d.FS(), "g2")
	must(t, errors.Join(err, Remove(d.FS(), "g3"), RemoveUnfinished(d.FS(), "g")))
	d.PowerCut()
	left, _ := d.FS().List()
	if !slices.Equal(listed, []string{"g1", "g2", "g3"}) || !slices.Equal(left, []string{"g1", aside, "g2.aside", "other", "other.tmp"}) {
		t.Errorf("listed %v, left %v", listed, left)
	}
}

// FuzzOpen mends the checksums of the trailer and the table, and expects the trailer's hash, so that the input
// reaches all checks.
func FuzzOpen(f *testing.F) {
	for _, size := range []int{0, 10, blockContent + 1} {
		d := disktest.New(1)
		write(d.FS(), "a", content(size), 1000)
		f.Add(d.Bytes("a"), int64(size/2))
		compress(f, d.FS(), make([]byte, 8*size), everything)
		f.Add(d.Bytes("a"), int64(4*size))
	}
	f.Fuzz(func(t *testing.T, data []byte, offset int64) {
		var hash Hash
		if len(data) >= trailerSize {
			data, hash = mendTrailer(data), Hash(data[len(data)-trailerSize+8:])
			end := int64(len(data) - trailerSize)
			n := tableSize(int64(binary.LittleEndian.Uint32(data[end:])))
			if data[len(data)-8] == compressedVersion && n <= end {
				appendChecksum(data[end-n:end-checksumSize], 0) // in place
			}
		}
		d := disktest.New(1)
		d.Put("a", data)
		file, err := Open(d.FS(), "a", hash)
		if err != nil {
			return
		}
		p := make([]byte, file.Size())
		file.ReadAt(p, offset)
		err = file.Verify()
		if received := Receive(d.FS(), "c", file.Size(), hash, file.Raw()); (received == nil) != (err == nil) {
			t.Fatalf("Verify returns %v, but Receive returns %v", err, received)
		}
		if err != nil {
			return
		}
		_, err = file.ReadAt(p, 0)
		must(t, err)
		if plain, _ := write(d.FS(), "b", p, 1000); plain != hash || file.frames == nil && !bytes.Equal(d.Bytes("b"), data) {
			t.Error("the same content has two hashes or two plain files")
		}
	})
}
