// Package files keeps sealed files: they are written once, never change, and are checked on every read.
//
// [Create] returns a [Writer], whose Commit makes the file durable and returns its [Hash]. [Open] takes
// the name and the hash. The content is opaque, and the same content always gives the same hash, with or
// without [Writer.Compress]. [File.Raw] and [Receive] copy a file to another node.
// Start with format.go.
package files
