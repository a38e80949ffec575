package migrate

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/nats-io/nats.go"

	"shoal/streams/api"
	"shoal/streams/backup"
)

// The files of a backup, as the nats tool names them.
const (
	headFile    = "backup.json"
	archiveFile = "stream.tar.s2"
	// newArchiveFile is the name that later versions of the tool write.
	newArchiveFile = "stream.arc.s2"
)

// backupHead is the content of headFile, and the request for a restore.
type backupHead struct {
	Config map[string]json.RawMessage `json:"config"`
	State  api.StreamState            `json:"state"`
}

// Transfer moves streams between a server and directories.
type Transfer struct {
	Conn *nats.Conn
	// Domain and Timeout are optional. The timeout applies to each request or chunk.
	Domain  string
	Timeout time.Duration
	// Progress counts messages during a backup, and bytes during a restore. It must not be nil.
	Progress func(done, total uint64)
}

func (t Transfer) server(ctx context.Context, stream string) server {
	return server{ctx: ctx, conn: t.Conn, role: "stream " + stream, stream: stream, domain: t.Domain, timeout: t.Timeout}
}

// Backup saves a stream and its consumers in a new or empty directory, and syncs it. If it fails, it leaves no file.
func (t Transfer) Backup(ctx context.Context, stream, dir string) (state api.StreamState, err error) {
	if !api.IsName(stream) {
		return state, fmt.Errorf("%q is not a stream name", stream)
	}
	if entries, _ := os.ReadDir(dir); len(entries) > 0 {
		return state, fmt.Errorf("%s is not empty; name a new directory", dir)
	}
	var head backupHead
	in, err := t.server(ctx, stream).download(true, &head)
	if err != nil {
		return state, err
	}
	defer in.sub.Unsubscribe()
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return state, err
	}
	state, path := head.State, filepath.Join(dir, archiveFile)
	err = createFile(path, func(w io.Writer) (err error) {
		state.Msgs, err = t.verify(io.TeeReader(in, w), head.State.Msgs)
		return err
	})
	if err != nil {
		return state, err
	}
	// The head comes last, so that a killed process leaves nothing that looks like a backup.
	if err = createFile(filepath.Join(dir, headFile), func(w io.Writer) error { return json.NewEncoder(w).Encode(head) }); err != nil {
		os.Remove(path)
		return state, err
	}
	for _, name := range []string{dir, filepath.Join(dir, "..")} {
		if d, err := os.Open(name); err == nil {
			_ = d.Sync() // not all systems can sync a directory
			d.Close()
		}
	}
	return state, nil
}

// verify reads an archive to its end, and returns the number of its messages.
func (t Transfer) verify(r io.Reader, expected uint64) (messages uint64, err error) {
	for archive := backup.NewReader(r); ; {
		switch e, err := archive.Next(); {
		case err == io.EOF:
			return messages, nil
		case err == backup.ErrFormat:
			return 0, errors.New("this server writes an older backup format; use the nats tool, or shoal stream import")
		case err != nil:
			return 0, err
		case e.Msg.Seq > 0:
			messages++
			t.Progress(messages, max(messages, expected))
		}
	}
}

// createFile writes and syncs a new file. If that fails, it removes the file.
func createFile(path string, write func(io.Writer) error) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	if err = cmp.Or(write(f), f.Sync(), f.Close()); err != nil {
		os.Remove(path)
	}
	return err
}

// Restore creates the stream that a directory holds. Unless replicas is 0, it replaces the saved number of replicas.
func (t Transfer) Restore(ctx context.Context, dir string, replicas int) (stream string, state api.StreamState, err error) {
	var head backupHead
	text, err := os.ReadFile(filepath.Join(dir, headFile))
	if err != nil {
		return "", state, fmt.Errorf("%s holds no complete backup: %w", dir, err)
	}
	if json.Unmarshal(text, &head) != nil || json.Unmarshal(head.Config["name"], &stream) != nil || !api.IsName(stream) {
		return "", state, fmt.Errorf("%s does not describe a stream", filepath.Join(dir, headFile))
	}
	if replicas != 0 {
		head.Config["num_replicas"] = fmt.Append(nil, replicas)
	}
	f, err := os.Open(filepath.Join(dir, newArchiveFile))
	if errors.Is(err, os.ErrNotExist) {
		f, err = os.Open(filepath.Join(dir, archiveFile))
	}
	if err != nil {
		return "", state, err
	}
	defer f.Close()
	out, err := t.server(ctx, stream).upload(head)
	if err != nil {
		return "", state, err
	}
	var created streamInfo
	if err = t.send(out, f); !hasCode(err, api.CodeRestoreFailed) { // otherwise the server no longer listens
		err = cmp.Or(err, out.end(&created))
	}
	return stream, created.State, err
}

func (t Transfer) send(out upload, f *os.File) error {
	info, err := f.Stat()
	chunk := make([]byte, 512<<10)
	for sent, n := int64(0), 0; err == nil && sent < info.Size(); sent += int64(n) {
		t.Progress(uint64(sent), uint64(info.Size()))
		if n, err = f.Read(chunk); err == nil {
			_, err = out.Write(chunk[:n])
		}
	}
	return err
}
