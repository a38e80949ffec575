package client

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/urfave/cli/v2"

	"shoal/command/console"
)

const (
	// objectPrefix begins the name of the stream that holds a bucket of objects.
	objectPrefix = "OBJ_"
	chunkSize    = 128 << 10
)

func objectCommand(std console.Streams) *cli.Command {
	return &cli.Command{
		Name:        "object",
		ArgsUsage:   "ACTION",
		Usage:       "store files of any size",
		Description: "A bucket holds files by name. It is the stream " + objectPrefix + "BUCKET. The server must run with -js.",
		Subcommands: subcommands(std,
			action{name: "ls", args: "[BUCKET]", usage: "list the buckets, or the objects of one", json: true, run: listObjectStore},
			objectAdd(),
			action{name: "put", args: "BUCKET FILE [NAME]", usage: "upload a file", run: inObjectStore(putObject),
				description: "NAME defaults to the name of the file without its directory. An object of that name is replaced. " +
					"The FILE - is standard input."},
			action{name: "get", args: "BUCKET NAME [FILE]", usage: "download an object and verify it", destructive: true, run: inObjectStore(getObject),
				description: "FILE defaults to the last part of NAME. It appears only when it is complete. The FILE - is standard output."},
			action{name: "del", args: "BUCKET NAME", usage: "delete an object", run: inObjectStore(deleteObject)},
			removeBucket(objectPrefix),
		),
	}
}

// inObjectStore opens the bucket in the first argument and calls run.
func inObjectStore(run func(context.Context, *session, jetstream.ObjectStore) error) func(context.Context, *session) error {
	return func(ctx context.Context, s *session) error {
		store, err := s.js.ObjectStore(ctx, s.arg(0))
		if err != nil {
			return err
		}
		return run(ctx, s, store)
	}
}

func objectAdd() action {
	type config = jetstream.ObjectStoreConfig
	set := new(settings[config])
	set.duration("ttl", "delete objects after `TIME`", func(c *config, d time.Duration) { c.TTL = d })
	set.size("max_bytes", "refuse to grow beyond `SIZE`", func(c *config, n int64) { c.MaxBytes = n })
	replicaSettings(set, func(c *config) (*int, **jetstream.Placement) { return &c.Replicas, &c.Placement })
	storageSetting(set, func(c *config, t jetstream.StorageType) { c.Storage = t })
	return action{
		name: "add", args: "BUCKET", usage: "create a bucket", flags: set.flags,
		run: func(ctx context.Context, s *session) error {
			_, err := s.js.CreateObjectStore(ctx, set.apply(config{Bucket: s.arg(0)}))
			return s.done(err, "Bucket %s is ready", s.arg(0))
		},
	}
}

func listObjectStore(ctx context.Context, s *session) error {
	if s.cli.NArg() > 0 {
		return inObjectStore(listObjects)(ctx, s)
	}
	return s.listBuckets(ctx, objectPrefix)
}

func listObjects(ctx context.Context, s *session, store jetstream.ObjectStore) error {
	list, err := store.List(ctx)
	if errors.Is(err, jetstream.ErrNoObjectsFound) {
		list = []*jetstream.ObjectInfo{}
	} else if err != nil {
		return err
	}
	slices.SortFunc(list, func(a, b *jetstream.ObjectInfo) int { return cmp.Compare(a.Name, b.Name) })
	table := rows{{"NAME", "SIZE", "STORED"}}
	for _, o := range list {
		table.add(o.Name, console.FormatBytes(o.Size), formatAge(o.ModTime))
	}
	return s.printList(table, list, "There are no objects; shoal object put stores one")
}

func deleteObject(ctx context.Context, s *session, store jetstream.ObjectStore) error {
	return s.done(store.Delete(ctx, s.arg(1)), "%s deleted", s.arg(1))
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

// track returns a reader that shows how much of size bytes has been read from r. A size of 0 is unknown.
func (b *progressBar) track(label string, size uint64, r readerFunc) io.Reader {
	var done uint64
	start := time.Now()
	return readerFunc(func(p []byte) (int, error) {
		n, err := r(p)
		done += uint64(n)
		share := 0.0
		if size > 0 {
			share = float64(done) / float64(size)
		}
		b.draw(label, share, console.FormatBytes(done)+", "+console.FormatBytes(uint64(float64(done)/max(time.Since(start), redrawInterval).Seconds()))+"/s")
		return n, err
	})
}

func putObject(ctx context.Context, s *session, store jetstream.ObjectStore) error {
	path, name, in, size := s.arg(1), s.arg(2), s.In, int64(0)
	if path != "-" {
		file, err := os.Open(path)
		if err != nil {
			return fmt.Errorf("cannot read %s: %w", path, console.Cause(err))
		}
		defer file.Close()
		if stat, err := file.Stat(); err == nil {
			size = stat.Size()
		}
		in, name = file, cmp.Or(name, filepath.Base(path))
	} else if name == "" {
		return errors.New("standard input needs a NAME for the object")
	}
	st, err := s.js.Stream(ctx, objectPrefix+s.arg(0))
	if err != nil {
		return err
	}
	// ctrl-C ends only the input, so that nats.go can still delete the chunks that it has sent.
	reading, stop := console.UntilInterrupted(ctx)
	defer stop()
	bar := newProgressBar(s.Err, false)
	meta := jetstream.ObjectMeta{Name: name, Opts: &jetstream.ObjectMetaOptions{ChunkSize: uint32(min(chunkSize, s.nc.MaxPayload()))}}
	info, err := store.Put(ctx, meta, bar.track("uploading", uint64(size), s.chunksOf(reading, in, st)))
	if bar.erase(); err != nil {
		return err
	}
	s.notice("%s stored, %s", name, console.FormatBytes(info.Size))
	return nil
}

// chunksOf returns the input of an upload to st. It fails at its end if the stream has not grown by all chunks,
// because nats.go replaces the old object without waiting for their acknowledgements.
func (s *session) chunksOf(ctx context.Context, in io.Reader, st jetstream.Stream) readerFunc {
	minLastSeq := st.CachedInfo().State.LastSeq
	return func(p []byte) (int, error) {
		if n, err := io.ReadFull(in, p); err == nil || err == io.ErrUnexpectedEOF {
			minLastSeq++
			return n, s.awaitResponses(ctx, maxBytesInFlight/chunkSize)
		} else if err != io.EOF {
			return 0, err
		}
		if err := s.awaitResponses(ctx, 0); err != nil {
			return 0, err
		}
		info, err := st.Info(ctx)
		if err == nil && info.State.LastSeq < minLastSeq {
			err = errors.New("the server refused a part of the object; the bucket, the account or the disk may be full")
		}
		return 0, cmp.Or(err, io.EOF)
	}
}

// awaitResponses waits until at most limit requests lack a response. Without it, nats.go sends up to 500 MiB of an
// object ahead, which is more than a server queues for a slow disk.
func (s *session) awaitResponses(ctx context.Context, limit uint64) error {
	for deadline := time.Now().Add(s.timeout); time.Now().Before(deadline); time.Sleep(time.Millisecond) {
		if stats := s.nc.Stats(); stats.OutMsgs <= stats.InMsgs+limit || ctx.Err() != nil {
			return ctx.Err()
		}
	}
	return nats.ErrTimeout
}

func getObject(ctx context.Context, s *session, store jetstream.ObjectStore) error {
	if _, err := store.GetInfo(ctx, s.arg(1)); err != nil {
		return err
	}
	path := cmp.Or(s.arg(2), filepath.Base(s.arg(1)))
	if stat, err := os.Stat(path); err == nil && stat.IsDir() {
		path = filepath.Join(path, filepath.Base(s.arg(1)))
	}
	switch stat, err := os.Lstat(path); {
	case path == "-":
		return s.download(ctx, store, s.Out)
	case err != nil:
	case !stat.Mode().IsRegular():
		return fmt.Errorf("%s is not a regular file; use - and redirect the output", path)
	default:
		if err := s.confirm("the present file %s", path); err != nil {
			return err
		}
	}
	file, err := os.OpenFile(filepath.Join(filepath.Dir(path), ".shoal-"+rand.Text()), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o666)
	if err != nil {
		return fmt.Errorf("cannot write %s: %w", path, console.Cause(err))
	}
	defer os.Remove(file.Name())
	if err := cmp.Or(s.download(ctx, store, file), file.Close()); err != nil {
		return err
	}
	return s.done(os.Rename(file.Name(), path), "%s written", path)
}

// slidingDeadline is a context whose deadline is always one timeout ahead. nats.go then applies the timeout to each
// read of an object instead of the whole download.
type slidingDeadline struct {
	context.Context
	timeout time.Duration
}

func (c slidingDeadline) Deadline() (time.Time, bool) { return time.Now().Add(c.timeout), true }

func (s *session) download(ctx context.Context, store jetstream.ObjectStore, out io.Writer) error {
	ctx, stop := console.UntilInterrupted(ctx)
	defer stop()
	object, err := store.Get(slidingDeadline{ctx, s.timeout}, s.arg(1))
	if err != nil {
		return err
	}
	defer object.Close()
	info, err := object.Info()
	if err != nil {
		return err
	}
	bar := newProgressBar(s.Err, console.IsTerminal(out))
	defer bar.erase()
	_, err = io.Copy(out, bar.track("downloading", info.Size, func(p []byte) (int, error) {
		n, err := object.Read(p)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			err = fmt.Errorf("the server sent no data for %s", s.timeout)
		}
		return n, err
	}))
	return cmp.Or(ctx.Err(), err)
}
