package mesh

import (
	"fmt"
	"time"

	"github.com/klauspost/compress/s2"
)

// The compression modes of a route. The data is in S2 format and is flushed after every batch. Each side
// chooses the level of its own encoder.
const (
	CompressionOff          = "off"             // never
	CompressionAccept       = "accept"          // if the peer wants it
	CompressionAuto         = "s2_auto"         // the level depends on the round trip time
	CompressionUncompressed = "s2_uncompressed" // S2 framing only
	CompressionFast         = "s2_fast"
	CompressionBetter       = "s2_better"
	CompressionBest         = "s2_best"
)

// compressionBlock is the size of the blocks that are compressed at once.
const compressionBlock = 256 << 10

// validCompression reports whether mode is one of those above.
func validCompression(mode string) bool {
	switch mode {
	case CompressionOff, CompressionAccept:
		return true
	}
	return wantsCompression(mode)
}

// wantsCompression reports whether mode asks for compression.
func wantsCompression(mode string) bool {
	switch mode {
	case CompressionAuto, CompressionUncompressed, CompressionFast, CompressionBetter, CompressionBest:
		return true
	}
	return false
}

// negotiateCompression returns the agreed mode, as the dialer announces it. A peer without compression sends
// "" or "not supported".
func negotiateCompression(ours, theirs string) (mode string, err error) {
	switch theirs {
	case "", "not supported":
		return CompressionOff, nil
	}
	switch {
	case !validCompression(theirs):
		return "", fmt.Errorf("unsupported route compression mode %q", theirs)
	case ours == CompressionOff, theirs == CompressionOff:
		return CompressionOff, nil
	case wantsCompression(ours):
		return ours, nil
	case theirs == CompressionAuto:
		return CompressionFast, nil
	case wantsCompression(theirs):
		return theirs, nil
	}
	return CompressionOff, nil
}

// The longest round trip times for which s2_auto picks each level. Above the last it picks s2_best.
const (
	uncompressedRTT = 10 * time.Millisecond
	fastRTT         = 50 * time.Millisecond
	betterRTT       = 100 * time.Millisecond
)

// encoderOptions returns the encoder settings for a mode and a round trip time.
func encoderOptions(mode string, rtt time.Duration) []s2.WriterOption {
	options := []s2.WriterOption{s2.WriterConcurrency(1), s2.WriterBlockSize(compressionBlock)}
	if mode == CompressionAuto {
		switch {
		case rtt <= uncompressedRTT:
			mode = CompressionUncompressed
		case rtt <= fastRTT:
			mode = CompressionFast
		case rtt <= betterRTT:
			mode = CompressionBetter
		default:
			mode = CompressionBest
		}
	}
	switch mode {
	case CompressionUncompressed:
		options = append(options, s2.WriterUncompressed())
	case CompressionBetter:
		options = append(options, s2.WriterBetterCompression())
	case CompressionBest:
		options = append(options, s2.WriterBestCompression())
	}
	return options
}
