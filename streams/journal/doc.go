// Package journal stores records that are on disk when the call returns, with one sync for all callers
// that wait.
//
// [Open] recovers the records, [Journal.Append] adds more, [Journal.Read] reads them again, and
// [Journal.Release] frees their space. Start with journal.go; format.go has the bytes.
//
// # Layout
//
// The log runs through a ring of segments, which are files of one size. A segment is filled with blank
// pages once and is then only overwritten. So a sync allocates no blocks, which makes it fast and lets it
// work on a full disk (except on file systems that copy on write). The head, a file of one page, lists
// the segments in their order.
//
// A batch holds the records of all callers that waited together, and survives a crash completely or not
// at all. It takes one write in each segment that it touches. A write is a run of pages that one sync
// covers. It starts on a new page, so it never endangers synced data. Each of its pages has a checksum,
// the number of the write, and the number of the previous write.
//
// # The end of the log
//
// The log ends before the first write that has an intact old page in place of one of its own: that write
// was never finished, so it was never acknowledged. Everything else is damage and makes Open fail:
// a wrong checksum in or directly after the log, a write that follows a missing write, a missing or short
// file, and a log that ends before the point that the head has recorded. A page that is torn within
// itself is damage too. Only one fault goes unnoticed: a disk that confirms the very last write before
// a crash and then loses it.
package journal
