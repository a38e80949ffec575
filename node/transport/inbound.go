package transport

// maxReadBuffer is the largest read buffer, unless one operation needs more. The socket's own buffer limits
// the gain from larger reads.
const maxReadBuffer = 256 << 10

// maxSmallReads is the number of consecutive small reads after which the buffer shrinks. A small read fills
// at most a quarter of the buffer.
const maxSmallReads = 16

// inbound holds the bytes that were read and not yet parsed. While the reader waits, it holds a buffer only
// for an incomplete operation.
type inbound struct {
	sock *socket
	pool *bufferPool
	idle func() // called before waiting

	buf        *block // nil while there is nothing unread
	start, end int    // the unread bytes of buf
	class      int    // size class of the next buffer
	smallReads int    // consecutive small reads

	// The callbacks for socket.read are created once, to avoid allocations.
	spaceFn func() []byte
	waitFn  func()
}

func (in *inbound) init(sock *socket, pool *bufferPool, idle func()) {
	in.sock, in.pool, in.idle = sock, pool, idle
	in.spaceFn, in.waitFn = in.space, in.beforeWait
}

// unread returns the bytes to parse. They are valid until the next fill.
func (in *inbound) unread() []byte {
	if in.buf == nil {
		return nil
	}
	return in.buf.data[in.start:in.end]
}

// advance consumes the first n unread bytes.
func (in *inbound) advance(n int) { in.start += n }

// fill waits for input and appends it to the unread bytes.
func (in *inbound) fill() error {
	n, err := in.sock.read(in.spaceFn, in.waitFn)
	if n > 0 { // a reader that was stopped at the gate changes nothing
		in.end += n
	}
	if err == nil {
		in.adapt(n)
	}
	return err
}

// space returns the free part of the buffer, which is never empty. It moves the unread bytes to the front,
// and takes a larger buffer if one operation fills the current one. So memory grows with the bytes received,
// not with the size that the peer announces.
func (in *inbound) space() []byte {
	switch {
	case in.buf == nil:
		in.buf = in.pool.get(classBytes(in.class))
		in.start, in.end = 0, 0
	case in.start == 0 && in.end == len(in.buf.data):
		in.move(4 * in.end)
	case in.buf.class != in.class && in.end-in.start < classBytes(in.class):
		in.move(classBytes(in.class))
	case in.start > 0:
		in.end = copy(in.buf.data, in.unread())
		in.start = 0
	}
	return in.buf.data[in.end:]
}

// beforeWait frees memory and notifies the owner before the reader waits.
func (in *inbound) beforeWait() {
	in.shrink()
	in.idle()
}

// shrink frees all memory that the unread bytes do not need.
func (in *inbound) shrink() {
	if in.start == in.end {
		in.release()
	} else if n := in.end - in.start; sizeClass(n+1) < in.buf.class {
		in.move(n + 1)
	}
}

// move puts the unread bytes into another buffer of at least n bytes.
func (in *inbound) move(n int) {
	old := in.buf
	in.buf = in.pool.get(n)
	in.end = copy(in.buf.data, old.data[in.start:in.end])
	in.start = 0
	in.pool.put(old)
}

func (in *inbound) release() {
	in.pool.put(in.buf)
	in.buf = nil
	in.start, in.end = 0, 0
}

// adapt chooses the size of the next buffer after a read of n bytes.
func (in *inbound) adapt(n int) {
	switch {
	case in.end == len(in.buf.data) && classBytes(in.class) < maxReadBuffer:
		in.class = max(in.class, min(in.buf.class+1, sizeClass(maxReadBuffer)))
		in.smallReads = 0
	case n > len(in.buf.data)/4:
		in.smallReads = 0
	default:
		if in.smallReads++; in.smallReads >= maxSmallReads {
			in.class = max(in.class-1, 0)
			in.smallReads = 0
		}
	}
}

// preload copies b into an empty inbound, as if it had been read.
func (in *inbound) preload(b []byte) {
	if len(b) > 0 {
		in.buf = in.pool.get(len(b))
		in.end = copy(in.buf.data, b)
	}
}
