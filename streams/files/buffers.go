package files

import "sync"

const (
	bufferSize      = 1 << 20 // the most that one system call reads or writes
	smallBufferSize = 32 << 10
)

// Small reads have their own pool, so that they do not allocate a MiB whenever the pool is empty.
var (
	largeBuffers = sync.Pool{New: func() any { return new([bufferSize]byte) }}
	smallBuffers = sync.Pool{New: func() any { return new([smallBufferSize]byte) }}
)

// getBuffer returns at least min(size, bufferSize) bytes with any content.
func getBuffer(size int64) []byte {
	if size <= smallBufferSize {
		return smallBuffers.Get().(*[smallBufferSize]byte)[:]
	}
	return largeBuffers.Get().(*[bufferSize]byte)[:]
}

// putBuffer takes back a result of getBuffer.
func putBuffer(b []byte) {
	if b = b[:cap(b)]; len(b) == smallBufferSize {
		smallBuffers.Put((*[smallBufferSize]byte)(b))
	} else {
		largeBuffers.Put((*[bufferSize]byte)(b))
	}
}
