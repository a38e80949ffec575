package disk

import "testing"

func TestBuffer(t *testing.T) {
	var b Buffer
	for range 2 {
		for _, n := range []int{1, maxHeapPages, maxHeapPages + 1, 2, hugePageSize/PageSize + 1} {
			p := b.Pages(n)
			if len(p) != n*PageSize || padding(p, PageSize) != 0 {
				t.Fatalf("Pages(%d) returned %d bytes at %p", n, len(p), p)
			}
			clear(p)
			if &b.Pages(1)[0] != &p[0] {
				t.Errorf("the memory of %d pages is not reused", n)
			}
		}
		b.Free()
	}
}
