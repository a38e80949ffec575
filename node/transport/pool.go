package transport

import "sync"

// Sizes of pooled buffers: powers of four from 4 KiB to 4 MiB.
const (
	minBufferShift = 12
	numBufferSizes = 6
	minBufferSize  = 1 << minBufferShift
)

// bufferPool provides buffers of a few fixed sizes, so that a connection holds memory only while it has bytes
// in flight.
type bufferPool struct {
	sizes [numBufferSizes]sync.Pool
}

// block is a buffer from a bufferPool, with its size class.
type block struct {
	data  []byte // len(data) == cap(data)
	class int    // index in bufferPool.sizes, or numBufferSizes if the block is not pooled
}

// get returns a buffer of at least n bytes.
func (p *bufferPool) get(n int) *block {
	class := sizeClass(n)
	if class == numBufferSizes {
		return &block{make([]byte, n), class}
	}
	if b, ok := p.sizes[class].Get().(*block); ok {
		return b
	}
	return &block{make([]byte, classBytes(class)), class}
}

// getTight is get for long-lived memory. A large buffer has at most twice the requested size.
func (p *bufferPool) getTight(n int) *block {
	if n > maxLoose && n <= classBytes(sizeClass(n))/2 {
		return &block{make([]byte, n), numBufferSizes}
	}
	return p.get(n)
}

// maxLoose is the largest request for which getTight may return four times the size.
const maxLoose = 16 << 10

// put returns b to the pool. b may be nil.
func (p *bufferPool) put(b *block) {
	if b != nil && b.class < numBufferSizes {
		p.sizes[b.class].Put(b)
	}
}

// sizeClass returns the smallest size class that holds n bytes.
func sizeClass(n int) int {
	class := 0
	for class < numBufferSizes && classBytes(class) < n {
		class++
	}
	return class
}

func classBytes(class int) int { return minBufferSize << (2 * class) }
