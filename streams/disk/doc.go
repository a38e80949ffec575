// Package disk is the small file layer under streams, so that a test can replace the disk.
//
// An [FS] is one flat directory. [Open] returns the real one, and package disktest has one in memory
// that loses what was not synced. Start with disk.go.
package disk
