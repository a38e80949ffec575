// Package disktest is a disk in memory that fails as real disks do.
//
// [New] makes a [Disk], and [Disk.FS] gives the code under test its view of it. The test then cuts the
// power, kills the process, fills the disk, flips bits, or makes calls hang or fail. The same seed and
// the same calls give the same result. Start with disk.go.
package disktest
