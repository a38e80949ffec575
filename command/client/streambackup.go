package client

import (
	"context"
	"fmt"

	"shoal/command/console"
	"shoal/command/migrate"
	"shoal/streams/api"
)

func streamBackup() action {
	return action{
		name: "backup", args: "STREAM DIRECTORY", usage: "save a stream and its consumers",
		description: "The stream stays in use. The directory must be new or empty. Its format is that of the nats tool.",
		run: func(ctx context.Context, s *session) error {
			ctx, stop := console.UntilInterrupted(ctx)
			defer stop()
			bar := newProgressBar(s.Err, false)
			state, err := s.backupTransfer(bar, "saving").Backup(ctx, s.arg(0), s.arg(1))
			bar.erase()
			return s.done(err, "Saved %s in %s: %s", s.arg(0), s.arg(1), contentsOf(&state))
		},
	}
}

func streamRestore() action {
	set := new(settings[int])
	set.count("replicas", "keep `N` replicas instead of the saved number", func(replicas *int, n int) { *replicas = n })
	return action{
		name: "restore", args: "DIRECTORY", usage: "create a stream and its consumers from a backup", flags: set.flags,
		description: "The stream must not exist. It appears only when all of it is stored.",
		run: func(ctx context.Context, s *session) error {
			ctx, stop := console.UntilInterrupted(ctx)
			defer stop()
			bar := newProgressBar(s.Err, false)
			name, state, err := s.backupTransfer(bar, "restoring").Restore(ctx, s.arg(0), set.apply(0))
			bar.erase()
			return s.done(err, "Restored %s: %s", escape(name), contentsOf(&state))
		},
	}
}

func (s *session) backupTransfer(bar *progressBar, label string) migrate.Transfer {
	return migrate.Transfer{Conn: s.nc, Domain: s.domain, Timeout: s.timeout, Progress: func(done, total uint64) {
		bar.draw(label, float64(done)/float64(total), "")
	}}
}

func contentsOf(s *api.StreamState) string {
	return fmt.Sprintf("%s up to sequence %d, %s", console.Plural(int(s.Msgs), "message"), s.LastSeq, console.Plural(s.Consumers, "consumer"))
}
