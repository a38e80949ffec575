package files

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"hash"
	"hash/crc32"

	"shoal/streams/disk"
)

// A plain file is a sequence of blocks and a trailer. All numbers are little-endian.
//
//	block:   content (4,092 bytes; fewer in the last block), checksum 4
//	trailer: size of the content 8, hash 32, magic 8, version 4, checksum 4
//
// Every version must keep the size of the trailer and its last three fields. See frames.go for compressed files.
const (
	blockSize    = disk.PageSize
	checksumSize = 4
	blockContent = blockSize - checksumSize
	trailerSize  = 56
	magic        = "shoalsea"
	plainVersion = 1
	maxSize      = 1 << 60 // of the content; keeps offsets from overflowing
)

// Hash identifies the content of a file. It is the SHA-256 of the blocks' checksums and the size. That
// is far cheaper than hashing the content, and detects accidents but not forgery.
type Hash [sha256.Size]byte

// String returns the hash in hexadecimal.
func (h Hash) String() string { return hex.EncodeToString(h[:]) }

// finishHash completes a hash that has received the checksums of all blocks.
func finishHash(h hash.Hash, size int64) Hash {
	h.Write(binary.LittleEndian.AppendUint64(nil, uint64(size)))
	return Hash(h.Sum(nil))
}

// checksum includes the number of the block, so that a block in the wrong place counts as damage.
func checksum(content []byte, block int64) uint32 {
	return crc32.Update(uint32(block), crc32.MakeTable(crc32.Castagnoli), content)
}

// isIntact reports whether b ends with the checksum of its other bytes.
func isIntact(b []byte, block int64) bool {
	end := len(b) - checksumSize
	return binary.LittleEndian.Uint32(b[end:]) == checksum(b[:end], block)
}

func blockCount(size int64) int64 { return (size + blockContent - 1) / blockContent }

// trailerOffset returns where the blocks of size bytes of content end.
func trailerOffset(size int64) int64 { return size + blockCount(size)*checksumSize }

func appendTrailer(b []byte, size int64, h Hash, version uint32) []byte {
	start := len(b)
	b = binary.LittleEndian.AppendUint64(b, uint64(size))
	b = append(append(b, h[:]...), magic...)
	b = binary.LittleEndian.AppendUint32(b, version)
	return binary.LittleEndian.AppendUint32(b, checksum(b[start:], 0))
}
