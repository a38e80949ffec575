package transport

// Buffer is a sequence of rendered messages for one or more connections.
type Buffer struct {
	mem      *block // backs Data; nil if Data is not pooled
	Data     []byte
	lastLen  int    // length of Data in the previous batch
	kept     *chunk // copy of Data that outlives the batch, made on demand
	msgs     uint64
	bytes    uint64 // payload bytes
	at       int64  // time of the batch, in Unix nanoseconds
	hasLines bool   // Data includes protocol lines, which must not be dropped

	// Private says that Data is patched for each receiver, so queues cannot share a copy of it.
	Private bool
}

// AddMessage appends prefix and tail, which are one message with size bytes of payload.
func (b *Buffer) AddMessage(e *Engine, prefix, tail []byte, size int) {
	if need := len(b.Data) + len(prefix) + len(tail); need > cap(b.Data) {
		b.grow(e, need)
	}
	b.Data = append(b.Data, prefix...)
	b.Data = append(b.Data, tail...)
	b.msgs++
	b.bytes += uint64(size)
}

// AddLine appends a protocol line that is not a message.
func (b *Buffer) AddLine(e *Engine, line []byte) {
	if need := len(b.Data) + len(line); need > cap(b.Data) {
		b.grow(e, need)
	}
	b.Data = append(b.Data, line...)
	b.hasLines = true
}

func (b *Buffer) grow(e *Engine, n int) {
	mem := e.buffers.get(max(n, 2*cap(b.Data), b.lastLen))
	b.Data = mem.data[:copy(mem.data, b.Data)]
	e.buffers.put(b.mem)
	b.mem = mem
}

// CopyFrom copies from into b, which must be empty.
func (b *Buffer) CopyFrom(e *Engine, from *Buffer) {
	b.AddLine(e, from.Data)
	b.msgs, b.bytes, b.hasLines = from.msgs, from.bytes, from.hasLines
}

// Reset empties b and frees its memory.
func (b *Buffer) Reset(e *Engine) {
	if b.kept != nil {
		b.kept.release()
	}
	e.buffers.put(b.mem)
	*b = Buffer{lastLen: len(b.Data)}
}
