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

// codec compresses what goes over a connection. Its reader belongs to the reading goroutine, its
// writer to whoever has outbound.writing.
type codec struct {
	r io.Reader
	w *s2.Writer
}

// newCodec returns a codec for nc, of whose compressed bytes some have been read already.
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

// compressedOnly is a reader that explains why a stream is not compressed: a peer that refuses a
// connection says so before it has switched.
type compressedOnly struct {
	r       io.Reader
	started bool
}

const s2StreamBegin = 0xff

func (c *compressedOnly) Read(b []byte) (int, error) {
	n, err := c.r.Read(b)
	if n > 0 && !c.started {
		if b[0] != s2StreamBegin {
			const shown = 200
			line, _, _ := strings.Cut(string(b[:min(n, shown)]), "\r\n")
			return 0, fmt.Errorf("peer sent %q instead of a compressed stream", line)
		}
		c.started = true
	}
	return n, err
}

// Compress has the connection compress everything from now on, in both directions. The reader calls
// it when it has read the last operation that is not compressed.
func (c *Conn) Compress(options []s2.WriterOption) error {
	k := newCodec(c.sock.stream(), bytes.Clone(c.in.unread()), options)
	c.in.release()
	if !c.settle(flushTime) {
		return fmt.Errorf("nothing was read within %v", flushTime)
	}
	defer c.out.mu.Unlock()
	c.sock.codec = k
	return nil
}
