package transport

// Buffer is a sequence of rendered messages for one or more connections.
type Buffer struct {
	mem   *buffer // where buf begins, nil if it is not pooled
	Data  []byte
	usual int    // length of buf in the last batch
	kept  *chunk // copy of buf that outlives the batch, made when first needed
	msgs  uint64
	bytes uint64 // of payload
	at    int64  // when the batch came, in Unix nanoseconds
	lines bool   // there is something else than messages in it, which must not be dropped

	// Private says that Data is patched for each receiver, so queues cannot share a copy of it.
	Private bool
}

// AddMessage appends prefix and tail, which are one message with size bytes of payload.
func (s *Buffer) AddMessage(e *Engine, prefix, tail []byte, size int) {
	if need := len(s.Data) + len(prefix) + len(tail); need > cap(s.Data) {
		s.grow(e, need)
	}
	s.Data = append(s.Data, prefix...)
	s.Data = append(s.Data, tail...)
	s.msgs++
	s.bytes += uint64(size)
}

// AddLine appends bytes that are no message.
func (s *Buffer) AddLine(e *Engine, line []byte) {
	if need := len(s.Data) + len(line); need > cap(s.Data) {
		s.grow(e, need)
	}
	s.Data = append(s.Data, line...)
	s.lines = true
}

func (s *Buffer) grow(e *Engine, n int) {
	mem := e.buffers.get(max(n, 2*cap(s.Data), s.usual))
	s.Data = mem.data[:copy(mem.data, s.Data)]
	e.buffers.put(s.mem)
	s.mem = mem
}

// CopyFrom makes s a copy of another stream.
func (s *Buffer) CopyFrom(e *Engine, from *Buffer) {
	s.AddLine(e, from.Data)
	s.msgs, s.bytes, s.lines = from.msgs, from.bytes, from.lines
}

// Reset empties s and gives its memory back.
func (s *Buffer) Reset(e *Engine) {
	if s.kept != nil {
		s.kept.release()
	}
	e.buffers.put(s.mem)
	*s = Buffer{usual: len(s.Data)}
}
