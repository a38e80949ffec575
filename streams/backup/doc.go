// Package backup reads and writes the archive that a snapshot of a stream produces and a restore consumes.
//
//	w := backup.NewWriter(file)
//	err := w.Write(backup.Entry{State: &state})
//	err = w.Close()
//
//	r := backup.NewReader(file)
//	entry, err := r.Next() // io.EOF after the end mark
//
// The format is that of nats-server 2.15 and the nats tool. It is an S2 stream with the text NATSARC1 and then
// entries: the stream's state, its consumers, its messages in order, and an end mark. An entry has five varints
// (name size, time, sequence, header size, payload size), a name, a header and a payload.
//
// shoal also accepts states and consumers between messages. A later state removes the messages that are below
// its first sequence or in its list of deleted sequences. An import uses this to follow a live stream.
//
// Start reading at archive.go.
package backup
