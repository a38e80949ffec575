// Package ledger records what a server has promised to the clients of a stream, and counts the broken promises.
//
//	l := ledger.New(ledger.Options{Publishers: 2})
//	id := l.NextID(publisher)
//	l.Acknowledge(id, seq)
//	l.Compare(content)
//	lost := l.Tally()[ledger.Lost]
//
// Start reading at ledger.go.
package ledger
