package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go/jetstream"
	"github.com/urfave/cli/v2"

	"shoal/command/console"
)

func streamCommand(std console.Streams) *cli.Command {
	return &cli.Command{
		Name:        "stream",
		ArgsUsage:   "ACTION",
		Usage:       "store messages in streams",
		Description: "A stream stores the messages of its subjects in order. The server must run with -js.",
		Subcommands: append(subcommands(std,
			action{name: "ls", usage: "list the streams", json: true, run: listStreams},
			streamAdd(),
			streamEdit(),
			action{name: "info", args: "STREAM", usage: "show the settings and the state", json: true, run: showStream},
			streamPub(),
			streamView(),
			streamGet(),
			action{name: "subjects", args: "STREAM [PATTERN]", usage: "count the messages of each subject", json: true, run: listSubjects},
			action{name: "rmm", args: "STREAM SEQUENCE", usage: "delete one message", destructive: true, run: removeMessage},
			streamBackup(),
			streamRestore(),
			streamPurge(),
			streamStepDown(),
			action{name: "rm", args: "STREAM", usage: "delete a stream and its consumers", destructive: true, run: removeStream},
		), streamImportCommand(std)),
	}
}

// streamSettings returns the flags for the settings that can change later.
func streamSettings() *settings[jetstream.StreamConfig] {
	type config = jetstream.StreamConfig
	s := new(settings[config])
	s.text("description", "describe the stream with `TEXT`", func(c *config, text string) { c.Description = text })
	s.duration("max_age", "delete messages after `TIME`, such as 12h or 7d", func(c *config, d time.Duration) {
		if c.MaxAge = d; d > 0 {
			c.Duplicates = min(c.Duplicates, d) // the server refuses a longer window
		}
	})
	s.size("max_bytes", "keep at most `SIZE`", func(c *config, n int64) { c.MaxBytes = n })
	s.count("max_msgs", "keep at most `N` messages", func(c *config, n int) { c.MaxMsgs = int64(n) })
	s.count("max_msgs_per_subject", "keep at most `N` messages of each subject", func(c *config, n int) { c.MaxMsgsPerSubject = int64(n) })
	choice(s, "discard", "`WHICH` messages a full stream drops", func(c *config, p jetstream.DiscardPolicy) { c.Discard = p },
		jetstream.DiscardOld, jetstream.DiscardNew)
	choice(s, "retention", "`POLICY` for deleting messages", func(c *config, p jetstream.RetentionPolicy) { c.Retention = p },
		jetstream.LimitsPolicy, jetstream.InterestPolicy, jetstream.WorkQueuePolicy)
	s.duration("duplicate_window", "remember message IDs for `TIME`", func(c *config, d time.Duration) { c.Duplicates = d })
	replicaSettings(s, func(c *config) (*int, **jetstream.Placement) { return &c.Replicas, &c.Placement })
	return s
}

func storageSetting[C any](s *settings[C], set func(*C, jetstream.StorageType)) {
	choice(s, "storage", "`TYPE` of storage", set, jetstream.FileStorage, jetstream.MemoryStorage)
}

func streamAdd() action {
	type config = jetstream.StreamConfig
	set := streamSettings()
	storageSetting(set, func(c *config, t jetstream.StorageType) { c.Storage = t })
	set.text("mirror", "keep an exact copy of `STREAM`", func(c *config, name string) { c.Mirror = &jetstream.StreamSource{Name: name} })
	set.list("source", "also store the messages of `STREAM`", func(c *config, names []string) {
		c.Sources = nil
		for _, name := range names {
			c.Sources = append(c.Sources, &jetstream.StreamSource{Name: name})
		}
	})
	return action{
		name: "add", args: "STREAM [SUBJECT...]", usage: "create a stream", flags: set.flags,
		description: "The subjects may have wildcards; quote them. The default subject is the name of the stream.\n" +
			"By default, the stream keeps all messages in files, and drops the oldest when it reaches a limit. The retention " +
			"interest also deletes a message when all consumers have acknowledged it, and workqueue when one has.",
		run: func(ctx context.Context, s *session) error {
			st, err := s.js.CreateStream(ctx, set.apply(config{Name: s.arg(0), Subjects: s.cli.Args().Tail(), AllowDirect: true}))
			if err != nil {
				return err
			}
			s.notice("Stream %s stores %s", s.arg(0), inputsOf(&st.CachedInfo().Config))
			return nil
		},
	}
}

var errNoChange = errors.New("no change is given, see --help")

func streamEdit() action {
	set := streamSettings()
	return action{
		name: "edit", args: "STREAM [SUBJECT...]", usage: "change the subjects, limits or replicas", flags: set.flags,
		description: "Subjects replace the present ones. The value " + noLimit + " removes a limit or the tags. A lower limit " +
			"deletes messages at once. With other replicas or tags, the stream moves in the background.",
		run: func(ctx context.Context, s *session) error {
			st, err := s.js.Stream(ctx, s.arg(0))
			if err != nil {
				return err
			}
			config := set.apply(st.CachedInfo().Config)
			if s.cli.NArg() > 1 {
				config.Subjects = s.cli.Args().Tail()
			} else if len(set.changes) == 0 {
				return errNoChange
			}
			_, err = s.js.UpdateStream(ctx, config)
			return s.done(err, "Stream %s changed", s.arg(0))
		},
	}
}

// inputsOf lists the subjects and streams that a stream gets messages from.
func inputsOf(c *jetstream.StreamConfig) string {
	inputs := append([]string(nil), c.Subjects...)
	if c.Mirror != nil {
		inputs = append(inputs, "a mirror of "+c.Mirror.Name)
	}
	for _, source := range c.Sources {
		inputs = append(inputs, "stream "+source.Name)
	}
	return cmp.Or(strings.Join(inputs, ", "), "nothing new")
}

// streams returns the streams whose names have the prefix.
func (s *session) streams(ctx context.Context, prefix string) ([]*jetstream.StreamInfo, error) {
	lister := s.js.ListStreams(ctx)
	list := slices.DeleteFunc(collect(lister.Info()), func(i *jetstream.StreamInfo) bool { return !strings.HasPrefix(i.Config.Name, prefix) })
	return list, lister.Err()
}

func listStreams(ctx context.Context, s *session) error {
	list, err := s.streams(ctx, "")
	if err != nil {
		return err
	}
	table := rows{{"NAME", "MESSAGES", "SIZE", "CONSUMERS", "LAST MESSAGE", "STORES"}}
	for _, i := range list {
		table.add(i.Config.Name, withCommas(i.State.Msgs), console.FormatBytes(i.State.Bytes), withCommas(uint64(i.State.Consumers)),
			formatAge(i.State.LastTime), inputsOf(&i.Config))
	}
	if slices.ContainsFunc(list, func(i *jetstream.StreamInfo) bool { return leaderOf(i.Cluster) != "" }) {
		last := len(table[0]) - 1
		table[0] = slices.Insert(table[0], last, "REPLICAS", "LEADER")
		for n, i := range list {
			table[n+1] = slices.Insert(table[n+1], last, currentReplicas(i), leaderOf(i.Cluster))
		}
	}
	return s.printList(table, list, "There are no streams; shoal stream add creates one")
}

func showStream(ctx context.Context, s *session) error {
	st, err := s.js.Stream(ctx, s.arg(0))
	if err != nil {
		return err
	}
	info := st.CachedInfo()
	c, state := &info.Config, &info.State
	var t rows
	t.field("name", c.Name)
	t.field("description", c.Description)
	t.field("stores", inputsOf(c))
	t.field("storage", enumName(c.Storage))
	t.replicaFields(info)
	t.field("retention", enumName(c.Retention))
	t.field("discard", enumName(c.Discard))
	t.field("max_age", formatLimit(c.MaxAge, formatPeriod))
	t.field("max_bytes", formatLimit(c.MaxBytes, console.FormatBytes))
	t.field("max_msgs", formatLimit(c.MaxMsgs, withCommas))
	t.field("max_msgs_per_subject", formatLimit(c.MaxMsgsPerSubject, withCommas))
	t.field("duplicate_window", formatLimit(c.Duplicates, formatPeriod))
	t.field("created", formatAge(info.Created))
	t.field("messages", withCommas(state.Msgs))
	t.field("size", console.FormatBytes(state.Bytes))
	t.field("subjects", withCommas(state.NumSubjects))
	if state.Msgs > 0 {
		t.field("first message", fmt.Sprintf("#%d, %s", state.FirstSeq, formatAge(state.FirstTime)))
		t.field("last message", fmt.Sprintf("#%d, %s", state.LastSeq, formatAge(state.LastTime)))
	}
	t.field("consumers", withCommas(uint64(state.Consumers)))
	for _, source := range append([]*jetstream.StreamSourceInfo{info.Mirror}, info.Sources...) {
		if source != nil && source.Active < 0 {
			t.field("from "+source.Name, "not reached")
		} else if source != nil {
			t.field("from "+source.Name, withCommas(source.Lag)+" behind, last contact "+formatAge(time.Now().Add(-source.Active)))
		}
	}
	return s.print(t, info)
}

func removeStream(ctx context.Context, s *session) error {
	st, err := s.js.Stream(ctx, s.arg(0))
	if err != nil {
		return err
	}
	state := st.CachedInfo().State
	err = s.confirm("stream %s with %s and %s", s.arg(0), console.Plural(int(state.Msgs), "message"), console.Plural(state.Consumers, "consumer"))
	if err != nil {
		return err
	}
	return s.done(s.js.DeleteStream(ctx, s.arg(0)), "Stream %s deleted", s.arg(0))
}

// removeBucket returns an action that deletes the stream behind a bucket. The stream's name has the prefix.
func removeBucket(prefix string) action {
	return action{
		name: "rm", args: "BUCKET", usage: "delete a whole bucket", destructive: true,
		run: func(ctx context.Context, s *session) error {
			st, err := s.js.Stream(ctx, prefix+s.arg(0))
			if errors.Is(err, jetstream.ErrStreamNotFound) {
				return jetstream.ErrBucketNotFound
			} else if err != nil {
				return err
			}
			if err := s.confirm("bucket %s with %s", s.arg(0), console.FormatBytes(st.CachedInfo().State.Bytes)); err != nil {
				return err
			}
			return s.done(s.js.DeleteStream(ctx, prefix+s.arg(0)), "Bucket %s deleted", s.arg(0))
		},
	}
}
