package files

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"

	"github.com/klauspost/compress/s2"

	"shoal/streams/disk"
	"shoal/streams/disk/disktest"
)

const frameContent = frameSize / blockSize * blockContent

// orders returns content that can be compressed.
func orders(size int) (b []byte) {
	for r := rand.NewPCG(1, 2); len(b) < size; {
		b = fmt.Appendf(b, `{"order":%d,"customer":"c%d","status":"shipped","currency":"EUR","cents":%d}`, len(b), r.Uint64()%1000, r.Uint64()%100_000)
	}
	return b[:size]
}

func everything(_, _ int64) bool      { return true }
func nothing(_, _ int64) bool         { return false }
func everyThird(offset, _ int64) bool { return offset/frameContent%3 == 1 }

// compress writes the file "a" and opens it.
func compress(t testing.TB, fs disk.FS, data []byte, wanted func(offset, n int64) bool) *File {
	t.Helper()
	w, err := Create(fs, "a")
	must(t, err)
	w.Compress(wanted)
	w.Write(data)
	hash, err := w.Commit()
	must(t, err)
	f, err := Open(fs, "a", hash)
	must(t, err)
	t.Cleanup(func() { f.Close() })
	return f
}

func TestCompressionKeepsContentAndHash(t *testing.T) {
	const full = bufferSize / blockSize * blockContent
	text := orders(full + 5*frameContent)
	for _, c := range []struct {
		name    string
		data    []byte
		wanted  func(offset, n int64) bool
		percent int // of the plain file, at most; 100 means the same bytes
	}{
		{"empty", nil, everything, 100},
		{"one byte", text[:1], everything, 100},
		{"not wanted", text[:50_000], nothing, 100},
		{"random", content(50_000), everything, 100},
		{"short frame", text[:frameContent-1], everything, 50},
		{"one frame", text[:frameContent], everything, 50},
		{"one frame and a byte", text[:frameContent+1], everything, 50},
		{"one buffer", text[:full], everything, 50},
		{"some frames", text, everyThird, 85},
		{"only after a buffer", slices.Concat(content(full), text[:90_000]), everything, 99},
	} {
		t.Run(c.name, func(t *testing.T) {
			d, size := disktest.New(1), len(c.data)
			f := compress(t, d.FS(), c.data, c.wanted)
			must(t, f.Verify())
			if hash, _ := write(d.FS(), "b", c.data, 1000); hash != f.hash || f.Size() != int64(size) {
				t.Errorf("hash %v and size %d, want %v and %d", f.hash, f.Size(), hash, size)
			}
			if a, b := d.Bytes("a"), d.Bytes("b"); len(a) > len(b)*c.percent/100 || c.percent == 100 && !bytes.Equal(a, b) {
				t.Errorf("the file has %d bytes, and the plain file %d", len(a), len(b))
			}
			for _, offset := range []int{0, blockContent, frameContent - 1, frameContent, size / 2, max(0, size-1), size} {
				for _, length := range []int{1, 2, 2 * frameContent, size + 1} {
					got := make([]byte, length)
					if n, err := f.ReadAt(got, int64(offset)); !bytes.Equal(got[:n], c.data[min(size, offset):min(size, offset+length)]) {
						t.Fatalf("%d bytes at %d: read %d bytes, error %v", length, offset, n, err)
					}
				}
			}
		})
	}
}

// If the stored file no longer opens, the format needs a new version.
func TestStoredCompressedFile(t *testing.T) {
	raw, err := os.ReadFile("testdata/compressed.data")
	must(t, err)
	d := disktest.New(1)
	hash, _ := write(d.FS(), "plain", bytes.Repeat([]byte("abc"), 2*frameContent/3+1), 1000)
	d.Put("a", raw)
	must(t, verify(d.FS(), "a", hash))
}

func TestDamageStaysInItsFrame(t *testing.T) {
	d := disktest.New(1)
	f := compress(t, d.FS(), orders(2*frameContent+100), everyThird)
	p := make([]byte, frameContent)
	for at := f.rawSize - 1; at >= 0; at-- {
		if at < f.frames[3] && at%97 != 0 {
			continue
		}
		d.FlipBit("a", 8*at+at%8)
		if err := f.Verify(); !errors.Is(err, disk.ErrDamaged) {
			t.Fatalf("byte %d: Verify returns %v", at, err)
		}
		for i := range int64(3) {
			if _, err := f.ReadAt(p, i*frameContent); errors.Is(err, disk.ErrDamaged) != (f.frames[i] <= at && at < f.frames[i+1]) {
				t.Fatalf("byte %d: reading frame %d returns %v", at, i, err)
			}
		}
		d.FlipBit("a", 8*at+at%8)
	}
}

// FuzzFrame puts the input into a file with correct outer checksums, so that it reaches the decoder.
func FuzzFrame(f *testing.F) {
	data := orders(500)
	hash, _ := write(disktest.New(1).FS(), "a", data, 1000)
	block := appendChecksum(slices.Clone(data), 0)
	good := s2.Encode(nil, block)
	for _, seed := range [][]byte{nil, data, good, good[:len(good)-1], s2.EncodeSnappy(nil, block), s2.Encode(nil, orders(504)), {255, 255, 255, 255, 7}} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, encoded []byte) {
		frame := appendChecksum(slices.Clone(encoded), 0)
		p := packer{saved: 1, table: binary.LittleEndian.AppendUint16(nil, uint16(len(frame)))}
		d := disktest.New(1)
		d.Put("a", p.appendEnd(frame, int64(len(data)), hash))
		decoded := frame
		if n, _ := s2.DecodedLen(encoded); n == len(block) && len(frame) < n {
			decoded, _ = s2.Decode(nil, encoded)
		}
		want := disk.ErrDamaged
		if bytes.Equal(decoded, block) {
			want = nil
		}
		if err := verify(d.FS(), "a", hash); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	})
}

func BenchmarkCompression(b *testing.B) {
	dir, err := disk.Open(b.TempDir())
	must(b, err)
	defer dir.Close()
	data := orders(8 << 20)
	for name, wanted := range map[string]func(offset, n int64) bool{"plain": nothing, "s2": everything} {
		f := compress(b, dir, data, wanted)
		for _, size := range []int{128, 256 << 10} {
			b.Run(fmt.Sprintf("%s/read-%d", name, size), func(b *testing.B) {
				p := make([]byte, size)
				b.SetBytes(int64(size))
				for b.Loop() {
					if _, err := f.ReadAt(p, rand.Int64N(f.size-int64(size))); err != nil {
						b.Fatal(err)
					}
				}
				b.ReportMetric(float64(f.rawSize)/float64(f.size), "disk/content")
			})
		}
	}
}
