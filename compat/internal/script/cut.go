package script

import (
	"fmt"
	"math/rand/v2"
	"time"
)

// Cut is a strategy for splitting the data of a step into writes.
type Cut struct {
	// Name describes the strategy, including its random seed.
	Name string
	// pause is the time between two writes, so that the server reads them separately.
	pause time.Duration
	cut   func(data []byte) [][]byte
}

// Whole sends each step in one write.
var Whole = Cut{Name: "whole", cut: func(data []byte) [][]byte { return [][]byte{data} }}

// maxBytewise is the largest step that Bytewise sends byte by byte. Larger steps would take too long.
const maxBytewise = 4 << 10

// Bytewise sends each byte in a separate write. It splits large steps at random offsets.
func Bytewise(seed uint64) Cut {
	random := rand.New(rand.NewPCG(seed, 1))
	return Cut{
		Name:  fmt.Sprintf("bytewise (seed %d)", seed),
		pause: 20 * time.Microsecond,
		cut: func(data []byte) [][]byte {
			longest := 1
			if len(data) > maxBytewise {
				longest = len(data) / 200
			}
			return chunks(data, func() int { return 1 + random.IntN(longest) })
		},
	}
}

// Random cuts every step at a few random places.
func Random(seed uint64) Cut {
	random := rand.New(rand.NewPCG(seed, 2))
	return Cut{
		Name:  fmt.Sprintf("random (seed %d)", seed),
		pause: 200 * time.Microsecond,
		cut: func(data []byte) [][]byte {
			pieces := 2 + random.IntN(8)
			return chunks(data, func() int { return 1 + random.IntN(1+2*len(data)/pieces) })
		},
	}
}

func chunks(data []byte, size func() int) [][]byte {
	var parts [][]byte
	for len(data) > 0 {
		n := min(size(), len(data))
		parts = append(parts, data[:n])
		data = data[n:]
	}
	return parts
}
