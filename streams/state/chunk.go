package state

import (
	"math"
	"sort"
)

const (
	maxChunkRows  = 1024
	maxChunkData  = 16 << 20 // a chunk of this size takes no further message
	maxCachedRows = 1 << 20  // 32 MiB
	maxRowSize    = 40       // encoded
)

// row describes one message. It has no pointers, so the garbage collector skips tables.
type row struct {
	seq     uint64
	time    int64
	subject uint32 // ID in the subject table; meaningless once the row is dead
	off     uint32 // position in the chunk's data
	size    uint32 // header and payload
	meta    uint32 // header size << flagBits | flags
}

const (
	flagAgeless = 1 << iota // max_age does not apply
	flagMarker              // a subject delete marker
	flagTimer               // has a TTL or a schedule
	flagBits    = iota
)

func (r *row) headerSize() int { return int(r.meta >> flagBits) }

// weight estimates the bytes that the message takes in sealed files. It is never 0.
func (r *row) weight() int64 { return int64(r.size) + 6 }

// chunk is a run of messages of one stream. An open chunk holds its rows and data. A sealed chunk is only a
// summary, and its table of rows is loaded on demand. Removing a message marks its row as dead.
type chunk struct {
	first     uint64 // sequence of the first live row
	last      uint64 // sequence of the last row, live or dead
	firstTime int64  // time of the first live row
	maxTime   int64
	n, live   int                        // numbers of rows
	head      int                        // index of the first live row
	weight    int64                      // of the live rows
	subjects  uint64                     // union of subjectBit over the rows, which lets filters skip the chunk
	dead      *[maxChunkRows / 64]uint64 // dead rows after head; nil if there never were any

	rows []row
	data [][]byte // by row; nil once sealed

	file      *File // nil while open
	tableOff  int64
	tableSize int
	dataOff   int64
	used      bool // the cached rows were read since the cache last looked
}

func subjectBit(id uint32) uint64 { return 1 << (id % 64) }

func (c *chunk) isLive(i int) bool {
	return i >= c.head && (c.dead == nil || c.dead[i/64]&(1<<(i%64)) == 0)
}

func dataSize(rows []row) uint32 {
	if len(rows) == 0 {
		return 0
	}
	r := &rows[len(rows)-1]
	return r.off + r.size
}

func (s *State) hasRoom(c *chunk) bool {
	return c.file == nil && c.n < s.chunkRows && dataSize(c.rows) < maxChunkData
}

func (c *chunk) add(r row, data []byte) {
	if c.n == 0 {
		c.first, c.firstTime = r.seq, r.time
	}
	r.off = dataSize(c.rows)
	c.rows = append(c.rows, r)
	c.data = append(c.data, data)
	c.last, c.maxTime = r.seq, max(c.maxTime, r.time)
	c.n++
	c.live++
	c.weight += r.weight()
	c.subjects |= subjectBit(r.subject)
}

// kill marks the row i of the chunk's table as dead.
func (c *chunk) kill(rows []row, i int) {
	c.live--
	c.weight -= rows[i].weight()
	if c.data != nil {
		c.data[i] = nil
	}
	if i != c.head {
		if c.dead == nil {
			c.dead = new([maxChunkRows / 64]uint64)
		}
		c.dead[i/64] |= 1 << (i % 64)
		return
	}
	for c.head++; c.head < c.n; c.head++ {
		if c.isLive(c.head) {
			c.first, c.firstTime = rows[c.head].seq, rows[c.head].time
			return
		}
	}
}

func (c *chunk) isSparse() bool { return c.n >= 16 && c.live > 0 && c.live < c.n/4 }

// squeeze drops the dead rows of a sparse open chunk.
func (c *chunk) squeeze() {
	if !c.isSparse() {
		return
	}
	old := *c
	*c = chunk{rows: make([]row, 0, old.live), data: make([][]byte, 0, old.live)}
	for i, r := range old.rows {
		if old.isLive(i) {
			c.add(r, old.data[i])
		}
	}
}

// search returns the index of the first row, from head on, whose sequence is at least seq.
func (c *chunk) search(rows []row, seq uint64) int {
	switch {
	case seq <= c.first:
		return c.head
	case seq > c.last:
		return c.n
	case c.last-c.first == uint64(c.n-1-c.head):
		return c.head + int(seq-c.first)
	}
	return sort.Search(c.n, func(i int) bool { return rows[i].seq >= seq })
}

func putTable(b []byte, rows []row) []byte {
	var prev row
	for _, r := range rows {
		b = putUints(b, r.seq-prev.seq, uint64(r.time-prev.time), uint64(r.subject), uint64(r.size), uint64(r.meta))
		prev = r
	}
	return b
}

func parseTable(b []byte, n int) []row {
	d := decoder{b: b}
	rows := make([]row, n)
	var prev row
	for i := range rows {
		r := row{seq: prev.seq + d.uint(), time: prev.time + int64(d.uint()), off: prev.off + prev.size}
		subject, size, meta := d.uint(), d.uint(), d.uint()
		require(r.seq > prev.seq && subject|size|meta <= math.MaxInt32 && meta>>flagBits <= size && r.off < maxChunkData, "invalid row")
		r.subject, r.size, r.meta = uint32(subject), uint32(size), uint32(meta)
		rows[i], prev = r, r
	}
	require(d.left() == 0, "data after a table")
	return rows
}

// tableCache bounds the loaded rows of sealed chunks. It evicts with the clock algorithm.
type tableCache struct {
	chunks []*chunk
	rows   int
	limit  int
	buf    [maxChunkRows * maxRowSize]byte
}

// table returns the rows of c. The slice stays valid after its eviction.
func (st *Stream) table(c *chunk) []row {
	if c.rows == nil {
		st.load(c)
	} else {
		c.used = true
	}
	return c.rows
}

func (st *Stream) load(c *chunk) {
	cache := &st.state.cache
	buf := cache.buf[:c.tableSize]
	must(st.state.archive.ReadIndex(c.file.ID, buf, c.tableOff))
	rows := parseTable(buf, c.n)
	require(rows[c.head].seq == c.first && rows[c.n-1].seq == c.last, "table does not match its chunk")
	for i := range rows {
		require(int(rows[i].subject) < len(st.subjects.all) || !c.isLive(i), "unknown subject")
	}
	for cache.rows += c.n; cache.rows > cache.limit && len(cache.chunks) > 0; {
		old := cache.chunks[0]
		cache.chunks = cache.chunks[1:]
		if old.used && old.rows != nil {
			old.used = false
			cache.chunks = append(cache.chunks, old)
		} else {
			old.rows = nil
			cache.rows -= old.n
		}
	}
	c.rows, cache.chunks = rows, append(cache.chunks, c)
}
