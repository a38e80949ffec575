package transport

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"

	"github.com/klauspost/compress/s2"
)

// codec compresses a connection. The reader owns r, and the goroutine that set outbound.writing owns w.
type codec struct {
	r io.Reader
	w *s2.Writer
}

// newCodec returns a codec for nc. read holds compressed bytes that were already read from nc.
func newCodec(nc net.Conn, read []byte, options []s2.WriterOption) *codec {
	compressed := &compressedOnly{r: io.MultiReader(bytes.NewReader(read), nc)}
	return &codec{
		r: s2.NewReader(compressed),
		w: s2.NewWriter(nc, append(slices.Clip(options), s2.WriterConcurrency(1))...), // starts no goroutine
	}
}

// write writes pieces and flushes.
func (k *codec) write(pieces net.Buffers) error {
	for _, p := range pieces {
		if _, err := k.w.Write(p); err != nil {
			return err
		}
	}
	return k.w.Flush()
}

// compressedOnly returns a helpful error if a stream is not compressed. A peer that refuses a connection
// sends its error before it switches to compression.
type compressedOnly struct {
	r       io.Reader
	started bool
}

const s2StreamBegin = 0xff

func (c *compressedOnly) Read(b []byte) (int, error) {
	n, err := c.r.Read(b)
	if n > 0 && !c.started {
		if b[0] != s2StreamBegin {
			const maxQuoted = 200
			line, _, _ := strings.Cut(string(b[:min(n, maxQuoted)]), "\r\n")
			return 0, fmt.Errorf("peer sent %q instead of a compressed stream", line)
		}
		c.started = true
	}
	return n, err
}

// Compress switches both directions to S2 compression. The reader calls it after it has consumed the last
// uncompressed operation.
func (c *Conn) Compress(options []s2.WriterOption) error {
	k := newCodec(c.sock.stream(), bytes.Clone(c.in.unread()), options)
	c.in.release()
	if !c.setCodec(k) {
		return fmt.Errorf("the peer did not read its backlog within %v", flushTimeout)
	}
	return nil
}
