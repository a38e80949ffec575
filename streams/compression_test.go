package streams

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"shoal/streams/api"
)

func TestCompression(t *testing.T) {
	simulate(t, Options{SealSize: 256 << 10}, func(t *testing.T, r *rig) {
		packed, plain := r.create(api.StreamConfig{Name: "S", Compression: api.CompressionS2}), r.create(api.StreamConfig{Name: "T"})
		r.fill(packed, 120)
		r.fill(plain, 80)
		for n := 120; n > 118; n-- { // before and after a compaction and a restart
			r.verify("S", n)
			r.verify("T", 80)
			var stored []byte
			for _, name := range r.names() {
				if strings.HasPrefix(name, filePrefix(FileGroup)) {
					stored = append(stored, r.disk.Bytes(name)...)
				}
			}
			equal(t, len(stored) < 100*3000, true)
			equal(t, bytes.Count(stored, []byte(payloadOf(30)[:1400])) > 0, true) // of T
			equal(t, bytes.Contains(stored, []byte(payloadOf(100)[:1400])), false)
			if got := int(r.Stats().FileBytes); got > len(stored) || got < len(stored)*9/10 {
				t.Fatalf("the statistics count %d bytes, and the disk has %d", got, len(stored))
			}
			r.do(func(done func(Result)) { r.Stream("A", "S").DeleteMsg(uint64(n-10), true, done) })
			pass(time.Minute)
			r.powerCut()
			pass(0) // The sealer first forgets the files that the last seal has replaced.
		}
	})
}
