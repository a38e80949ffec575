package client

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/urfave/cli/v2"

	"shoal/command/console"
	"shoal/command/migrate"
	"shoal/streams/api"
)

// streamImport is one run of `shoal stream import`.
type streamImport struct {
	*client
	origin        *client
	credsFile     string
	cutover, wait bool

	mu            sync.Mutex // guards the rest
	bar           *progressBar
	copied, total uint64
	behind        int  // streams that have not caught up yet
	released      bool // the imports may finish
}

func streamImportCommand(std console.Streams) *cli.Command {
	im := &streamImport{client: newClient(std), origin: newClient(std)}
	from := func(name, usage string, value *string, env ...string) cli.Flag {
		return &cli.StringFlag{Category: "Origin", Name: name, Usage: usage, Destination: value, EnvVars: env}
	}
	return &cli.Command{
		Name:      "import",
		ArgsUsage: "STREAM...",
		Usage:     "copy streams and their consumers from another server",
		Description: "Copies from a running nats-server or shoal, the origin. Messages keep their sequences and times, and " +
			"consumers their positions. A bucket is the stream KV_name or OBJ_name. Without --cutover, the origin is only read.",
		Flags: slices.Concat([]cli.Flag{
			&cli.BoolFlag{Name: "cutover", Usage: "at the end, stop the origin's streams from taking and delivering messages", Destination: &im.cutover},
			&cli.BoolFlag{Name: "wait", Usage: "keep following the origin until Enter is pressed", Destination: &im.wait},
			from("from", "`URL` of the origin", &im.origin.servers),
			from("from_user", "`NAME` to log in with", &im.origin.user),
			from("from_password", "`PASSWORD` for --from_user", &im.origin.password, "SHOAL_FROM_PASS"),
			from("from_token", "`TOKEN` to log in with", &im.origin.token, "SHOAL_FROM_AUTH"),
			from("from_creds", "`FILE` with a user JWT and its seed", &im.credsFile),
			from("from_tlscacert", "`FILE` with the CAs that verify the origin", &im.origin.tls.caFile),
			from("from_tlscert", "`FILE` with the client certificate", &im.origin.tls.certFile),
			from("from_tlskey", "`FILE` with the private key for --from_tlscert", &im.origin.tls.keyFile),
		}, im.flags()),
		Action: im.run,
	}
}

func (im *streamImport) run(c *cli.Context) error {
	names := slices.Compact(slices.Sorted(slices.Values(c.Args().Slice())))
	if len(names) == 0 || im.origin.servers == "" {
		return fmt.Errorf("name the origin and a stream: %s --from URL %s", c.Command.HelpName, c.Command.ArgsUsage)
	}
	for _, name := range names {
		if !api.IsName(name) {
			return fmt.Errorf("%q is not a stream name", name)
		}
	}
	var login []nats.Option
	if im.credsFile != "" {
		login = append(login, nats.UserCredentials(im.credsFile))
	}
	im.origin.timeout = im.timeout
	from, err := im.origin.connect("stream import", true, login...) // a failed cutover needs it to undo its changes
	if err != nil {
		return errors.New(strings.ReplaceAll(err.Error(), "--", "--from_"))
	}
	defer from.Close()
	to, err := im.connect("stream import", false)
	if err != nil {
		return err
	}
	defer to.Close()

	ctx, stop := console.UntilInterrupted(c.Context)
	defer stop()
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	im.bar, im.behind = newProgressBar(im.Err, false), len(names)
	failures := make([]error, len(names))
	var imports sync.WaitGroup
	for i, name := range names {
		imports.Go(func() { failures[i] = im.importStream(ctx, abort, from, to, name) })
	}
	imports.Wait()
	im.bar.erase()
	return errors.Join(failures...)
}

func (im *streamImport) importStream(ctx context.Context, abort context.CancelCauseFunc, from, to *nats.Conn, name string) error {
	var copied, total uint64
	caughtUp := sync.OnceFunc(func() { im.caughtUp(abort) })
	report, err := migrate.Import(ctx, from, to, name, migrate.Options{
		Cutover: im.cutover,
		Note:    func(text string) { im.say("%s: %s", name, escape(text)) },
		Hold: func() bool {
			caughtUp()
			return !im.isReleased()
		},
		Progress: func(nowCopied, nowTotal uint64) {
			im.advance(nowCopied-copied, nowTotal-total)
			copied, total = nowCopied, nowTotal
		},
	})
	if err != nil {
		if errors.Is(err, context.Canceled) && !errors.Is(err, migrate.ErrStillFenced) {
			err = context.Cause(ctx)
		}
		if !im.isReleased() {
			abort(errors.New(name + " failed"))
		}
		return fmt.Errorf("%s was not imported: %w", name, err)
	}
	im.say("Imported %s: %s", name, contentsOf(&report.State))
	switch behind := console.Plural(int(report.Behind), "newer message"); {
	case report.Behind > 0 && im.cutover:
		return fmt.Errorf("%s was imported, but the origin has stored %s since the cutover", name, behind)
	case report.Behind > 0:
		im.say("%s: the origin already has %s; --cutover leaves none behind", name, behind)
	case im.cutover:
		im.say("%s: the cutover took %v; move its clients now", name, report.Cutover.Round(time.Millisecond))
	}
	return nil
}

// caughtUp counts a stream that has caught up. The last one lets all finish, or asks the user.
func (im *streamImport) caughtUp(abort context.CancelCauseFunc) {
	im.mu.Lock()
	defer im.mu.Unlock()
	if im.behind--; im.behind > 0 {
		return
	}
	if im.released = !im.wait; im.released {
		return
	}
	im.bar.erase()
	im.notice("The copy has caught up and follows the origin. Press Enter to finish, or ctrl-C to discard it.")
	go func() { // a read of standard input cannot be interrupted, so nothing waits for it
		_, err := bufio.NewReader(im.In).ReadString('\n')
		if err != nil {
			abort(errors.New("--wait: the input ended without a line"))
		}
		im.mu.Lock()
		defer im.mu.Unlock()
		im.released = err == nil
	}()
}

func (im *streamImport) isReleased() bool {
	im.mu.Lock()
	defer im.mu.Unlock()
	return im.released
}

func (im *streamImport) advance(copied, total uint64) {
	im.mu.Lock()
	defer im.mu.Unlock()
	im.copied, im.total = im.copied+copied, im.total+total
	if im.bar.out != nil {
		im.bar.draw("importing", float64(im.copied)/float64(im.total), withCommas(im.copied)+" messages")
	}
}

// say prints a notice in place of the progress bar.
func (im *streamImport) say(format string, args ...any) {
	im.mu.Lock()
	defer im.mu.Unlock()
	im.bar.erase()
	im.notice(format, args...)
}
