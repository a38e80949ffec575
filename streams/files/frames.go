package files

import (
	"encoding/binary"
	"slices"

	"github.com/klauspost/compress/s2"
)

// A compressed file has the same blocks, and so the same hash, as a plain one. It stores them in frames.
//
//	file:  frames, table, trailer with compressedVersion
//	frame: four blocks (fewer in the last frame) as they are; or, if shorter, their S2 encoding and a checksum 4
//	table: the stored length of each frame 2, checksum 4
//
// The encoder's output depends on its version and on the processor, so nothing outside the file may depend on it.
const (
	compressedVersion = 2
	frameSize         = 4 * blockSize // a read decodes at least one frame
	lengthSize        = 2
)

// tableSize returns the size of the table for size bytes of content.
func tableSize(size int64) int64 {
	return (trailerOffset(size)+frameSize-1)/frameSize*lengthSize + checksumSize
}

// packer turns blocks into frames. Its zero value compresses nothing.
type packer struct {
	wanted  func(offset, n int64) bool
	table   []byte
	saved   int64 // bytes that compression has saved so far
	scratch []byte
}

// pack compresses blocks in place. The offset is their position in a plain file, and a multiple of frameSize.
// It returns the frames and their position.
func (p *packer) pack(blocks []byte, offset int64) ([]byte, int64) {
	if p.wanted == nil {
		return blocks, offset
	}
	position, n := offset-p.saved, 0
	for frame := range slices.Chunk(blocks, frameSize) {
		stored := frame
		if p.wanted(offset/blockSize*blockContent, frameSize/blockSize*blockContent) {
			p.scratch = s2.Encode(p.scratch[:cap(p.scratch)], frame)
			if len(p.scratch)+checksumSize < len(frame)-len(frame)/16 { // a smaller gain is not worth the slower reads
				stored = appendChecksum(p.scratch, offset/frameSize)
			}
		}
		if p.saved += int64(len(frame) - len(stored)); p.saved > 0 {
			copy(blocks[n:], stored)
		}
		p.table = binary.LittleEndian.AppendUint16(p.table, uint16(len(stored)))
		n, offset = n+len(stored), offset+frameSize
	}
	return blocks[:n], position
}

// appendEnd appends what follows the last frame. A file without compressed frames is a plain file.
func (p *packer) appendEnd(b []byte, size int64, h Hash) []byte {
	if p.saved == 0 {
		return appendTrailer(b, size, h, plainVersion)
	}
	return appendTrailer(append(b, appendChecksum(p.table, 0)...), size, h, compressedVersion)
}

func appendChecksum(b []byte, number int64) []byte {
	return binary.LittleEndian.AppendUint32(b, checksum(b, number))
}

// readTable reads and checks the table, and sets f.frames.
func (f *File) readTable() error {
	start := f.rawSize - trailerSize - tableSize(f.size)
	if start < 0 {
		return f.damaged("it has the wrong size")
	}
	table := make([]byte, tableSize(f.size))
	if err := f.read(table, start); err != nil {
		return err
	}
	valid, count := isIntact(table, 0), int64(len(table)-checksumSize)/lengthSize
	f.frames = make([]int64, count+1)
	for i := range count {
		length := int64(binary.LittleEndian.Uint16(table[i*lengthSize:]))
		valid = valid && length > checksumSize && length <= f.plainLength(i)
		f.frames[i+1] = f.frames[i] + length
	}
	if !valid || f.frames[count] != start {
		return f.damaged("it has no valid table of frames")
	}
	return nil
}

func (f *File) plainLength(frame int64) int64 {
	return min(frameSize, trailerOffset(f.size)-frame*frameSize)
}

func (f *File) isCompressed(frame int64) bool {
	return f.frames[frame+1]-f.frames[frame] < f.plainLength(frame)
}

// readBlocks fills p with the bytes that a plain file has at offset.
func (f *File) readBlocks(p []byte, offset int64) (err error) {
	if f.frames == nil {
		return f.read(p, offset)
	}
	for len(p) > 0 && err == nil {
		frame, skip := offset/frameSize, offset%frameSize
		n := min(len(p), int(frameSize-skip))
		if f.isCompressed(frame) {
			err = f.decode(p[:n], frame, skip)
		} else {
			for next := frame + 1; n < len(p) && !f.isCompressed(next); next++ {
				n = min(len(p), n+frameSize)
			}
			err = f.read(p[:n], f.position(offset))
		}
		p, offset = p[n:], offset+int64(n)
	}
	return err
}

// decode fills p from a compressed frame, without its first skip bytes.
func (f *File) decode(p []byte, frame, skip int64) error {
	buf := getBuffer(bufferSize)
	defer putBuffer(buf)
	start := f.frames[frame]
	stored, blocks := buf[:f.frames[frame+1]-start], buf[frameSize:][:f.plainLength(frame)]
	if err := f.read(stored, start); err != nil {
		return err
	}
	if !isIntact(stored, frame) {
		return f.damaged("wrong checksum in the frame at offset %d", start)
	}
	encoded := stored[:len(stored)-checksumSize]
	if n, err := s2.DecodedLen(encoded); err != nil || n != len(blocks) { // Decode would allocate any length
		return f.damaged("wrong length in the frame at offset %d", start)
	}
	blocks, err := s2.Decode(blocks, encoded)
	if err != nil {
		return f.damaged("%w in the frame at offset %d", err, start)
	}
	copy(p, blocks[skip:])
	return nil
}

// position returns where the file stores the byte that a plain file has at offset, or its compressed frame.
func (f *File) position(offset int64) int64 {
	switch frame := offset / frameSize; {
	case f.frames == nil:
		return offset
	case f.isCompressed(frame):
		return f.frames[frame]
	default:
		return f.frames[frame] + offset%frameSize
	}
}

// Saved returns the number of bytes that compression saves.
func (f *File) Saved() int64 {
	if f.frames == nil {
		return 0
	}
	return trailerOffset(f.size) - f.frames[len(f.frames)-1]
}
