package disk

const (
	hugePageSize = 2 << 20
	maxHeapPages = 16 // a larger Buffer uses huge pages
)

// Buffer is reusable memory for direct writes. The zero value is empty. The owner must call Free.
//
// A large buffer uses huge pages where the system has them. They are physically contiguous, so the disk gets a write
// in one piece instead of one for each page. Some virtual disks are twice as fast that way.
type Buffer struct {
	pages []byte
	unmap func() // nil if pages is on the heap
}

// Pages returns n aligned pages with any content. They are valid until the next call of Pages or Free.
func (b *Buffer) Pages(n int) []byte {
	size := n * PageSize
	if len(b.pages) < size {
		b.Free()
		if n > maxHeapPages {
			b.pages, b.unmap = mapHuge((size + hugePageSize - 1) / hugePageSize * hugePageSize)
		} else {
			b.pages = Pages(n)
		}
	}
	return b.pages[:size:size]
}

// Free releases the memory and leaves the buffer empty.
func (b *Buffer) Free() {
	if b.unmap != nil {
		b.unmap()
	}
	*b = Buffer{}
}
