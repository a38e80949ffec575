// Package loopdisk makes disks that can lose power, hang and fill up. They are ext4 file systems in image files, and
// need root. No call affects another file system.
//
//	d, err := loopdisk.New(dir, 1<<30)
//	defer d.Unmount()
//	err = d.CutPower(haltServer)
//	err = d.RestorePower()
//
// Start reading at disk.go.
package loopdisk
