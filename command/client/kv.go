package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/urfave/cli/v2"

	"shoal/command/cmdline"
	"shoal/command/console"
)

// kvPrefix begins the name of the stream that holds a key-value bucket.
const kvPrefix = "KV_"

func kvCommand(std console.Streams) *cli.Command {
	return &cli.Command{
		Name:        "kv",
		ArgsUsage:   "ACTION",
		Usage:       "store values by key",
		Description: "A bucket maps keys to values. It is the stream " + kvPrefix + "BUCKET. The server must run with -js.",
		Subcommands: subcommands(std,
			action{name: "ls", args: "[BUCKET]", usage: "list the buckets, or the keys of one", json: true, run: listKV},
			kvAdd(),
			kvPut(),
			action{name: "get", args: "BUCKET KEY", usage: "print a value", run: inKV(getValue)},
			action{name: "history", args: "BUCKET KEY", usage: "show the kept revisions of a key", run: inKV(showHistory)},
			kvWatch(),
			kvDel(),
			removeBucket(kvPrefix),
		),
	}
}

// inKV opens the bucket in the first argument and calls run.
func inKV(run func(context.Context, *session, jetstream.KeyValue) error) func(context.Context, *session) error {
	return func(ctx context.Context, s *session) error {
		kv, err := s.js.KeyValue(ctx, s.arg(0))
		if err != nil {
			return err
		}
		return run(ctx, s, kv)
	}
}

func kvAdd() action {
	type config = jetstream.KeyValueConfig
	set, history := new(settings[config]), 1
	set.add("history", "keep `N` revisions of each key (1)", cmdline.Int(&history, 1, jetstream.KeyValueMaxHistory).Set,
		func(c *config) { c.History = uint8(history) })
	set.duration("ttl", "delete values after `TIME`", func(c *config, d time.Duration) { c.TTL = d })
	set.size("max_bytes", "refuse to grow beyond `SIZE`", func(c *config, n int64) { c.MaxBytes = n })
	replicaSettings(set, func(c *config) (*int, **jetstream.Placement) { return &c.Replicas, &c.Placement })
	storageSetting(set, func(c *config, t jetstream.StorageType) { c.Storage = t })
	return action{
		name: "add", args: "BUCKET", usage: "create a bucket", flags: set.flags,
		run: func(ctx context.Context, s *session) error {
			_, err := s.js.CreateKeyValue(ctx, set.apply(config{Bucket: s.arg(0)}))
			return s.done(err, "Bucket %s is ready", s.arg(0))
		},
	}
}

func listKV(ctx context.Context, s *session) error {
	if s.cli.NArg() > 0 {
		return inKV(listKeys)(ctx, s)
	}
	return s.listBuckets(ctx, kvPrefix)
}

// listBuckets lists the buckets whose streams have the prefix.
func (s *session) listBuckets(ctx context.Context, prefix string) error {
	list, err := s.streams(ctx, prefix)
	if err != nil {
		return err
	}
	table := rows{{"BUCKET", "SIZE", "STORAGE", "TTL", "LAST CHANGE"}}
	for _, i := range list {
		table.add(strings.TrimPrefix(i.Config.Name, prefix), console.FormatBytes(i.State.Bytes), enumName(i.Config.Storage),
			cmp.Or(formatLimit(i.Config.MaxAge, formatPeriod), "-"), formatAge(i.State.LastTime))
	}
	return s.printList(table, list, "There are no buckets; "+s.cli.Lineage()[1].Command.HelpName+" add creates one")
}

func listKeys(ctx context.Context, s *session, kv jetstream.KeyValue) error {
	keys, err := kv.Keys(ctx)
	if errors.Is(err, jetstream.ErrNoKeysFound) {
		keys = []string{}
	} else if err != nil {
		return err
	}
	var table rows
	for _, key := range keys {
		table.add(key)
	}
	return s.print(table, keys)
}

func kvPut() action {
	var create bool
	var expected int
	return action{
		name: "put", args: "BUCKET KEY [VALUE]", usage: "store a value",
		description: "If VALUE is - or missing, it is read from standard input.",
		flags: []cli.Flag{
			&cli.BoolFlag{Name: "create", Usage: "fail if the key has a value", Destination: &create},
			countFlag("revision", "fail unless the key is at revision `N`", &expected),
		},
		run: inKV(func(ctx context.Context, s *session, kv jetstream.KeyValue) error {
			if s.cli.NArg() < 3 && console.IsTerminal(s.In) {
				return cmdline.ExactArgs(s.cli, 3) // do not overwrite the value with an empty one
			}
			key := s.arg(1)
			value, err := s.body(s.nc, s.cli.Args().Slice()[2:])
			var revision uint64
			switch {
			case err != nil:
			case create && expected > 0:
				err = errors.New("--create: cannot be combined with --revision")
			case create:
				if revision, err = kv.Create(ctx, key, value); errors.Is(err, jetstream.ErrKeyExists) {
					err = fmt.Errorf("%s has a value already", key)
				}
			case expected > 0:
				if revision, err = kv.Update(ctx, key, value, uint64(expected)); errors.Is(err, jetstream.ErrKeyExists) {
					err = fmt.Errorf("%s is not at revision %d", key, expected)
				}
			default:
				revision, err = kv.Put(ctx, key, value)
			}
			return s.done(err, "%s is at revision %d", key, revision)
		}),
	}
}

// getValue writes the exact value to a file or pipe. A terminal gets whole lines and no control characters.
func getValue(ctx context.Context, s *session, kv jetstream.KeyValue) error {
	entry, err := kv.Get(ctx, s.arg(1))
	switch {
	case err != nil:
		return err
	case !console.IsTerminal(s.Out):
		return s.write(entry.Value())
	case !isText(entry.Value()):
		return fmt.Errorf("%s has %s of binary data, redirect the output to a file", s.arg(1), console.FormatBytes(uint64(len(entry.Value()))))
	}
	return s.write([]byte(strings.TrimSuffix(string(entry.Value()), "\n") + "\n"))
}

func showEntry(out *printer, e jetstream.KeyValueEntry) {
	var notes []string
	if e.Operation() != jetstream.KeyValuePut {
		notes = append(notes, "deleted")
	}
	out.showStored(e.Created(), e.Revision(), &nats.Msg{Subject: e.Key(), Data: e.Value()}, notes...)
}

func showHistory(ctx context.Context, s *session, kv jetstream.KeyValue) error {
	entries, err := kv.History(ctx, s.arg(1))
	out := newPrinter(s.Out, false)
	for _, e := range entries {
		showEntry(out, e)
	}
	return cmp.Or(err, out.flush())
}

func kvWatch() action {
	var count int
	return action{
		name: "watch", args: "BUCKET [PATTERN]", usage: "show the values and their changes, until ctrl-C", reconnect: true,
		flags: []cli.Flag{countFlag("count", "exit after `N` entries", &count)},
		run: inKV(func(ctx context.Context, s *session, kv jetstream.KeyValue) error {
			watcher, err := kv.Watch(ctx, cmp.Or(s.arg(1), jetstream.AllKeys))
			if err != nil {
				return err
			}
			defer watcher.Stop()
			ctx, stop := console.UntilInterrupted(ctx)
			defer stop()
			for out := newPrinter(s.Out, false); err == nil && (count == 0 || out.n < count); err = out.flush() {
				select {
				case <-ctx.Done():
					return nil
				case entry, open := <-watcher.Updates():
					if !open {
						return errors.New("the server ended the watch")
					} else if entry == nil {
						s.notice("Waiting for changes, press ctrl-C to stop")
					} else {
						showEntry(out, entry)
					}
				}
			}
			return err
		}),
	}
}

func kvDel() action {
	var purge bool
	return action{
		name: "del", args: "BUCKET KEY", usage: "delete a key",
		flags: []cli.Flag{&cli.BoolFlag{Name: "purge", Usage: "delete its history too", Destination: &purge}},
		run: inKV(func(ctx context.Context, s *session, kv jetstream.KeyValue) error {
			if purge {
				return s.done(kv.Purge(ctx, s.arg(1)), "%s and its history deleted", s.arg(1))
			}
			return s.done(kv.Delete(ctx, s.arg(1)), "%s deleted", s.arg(1))
		}),
	}
}
