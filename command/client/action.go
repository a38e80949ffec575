package client

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/urfave/cli/v2"

	"shoal/command/cmdline"
	"shoal/command/console"
)

// apiTimeout is the default timeout of JetStream requests, which may wait for a disk.
const apiTimeout = 10 * time.Second

// action describes a subcommand that uses the JetStream API, such as `shoal kv get`.
type action struct {
	name string
	// args names the arguments. Optional ones are in brackets, and the last one may end in "..." to repeat.
	args        string
	usage       string
	description string
	flags       []cli.Flag
	json        bool // has the flag --json
	destructive bool // has the flag --force
	reconnect   bool // survives a restart of the server
	run         func(context.Context, *session) error
}

// actionAliases holds the names that other tools use for the same actions.
var actionAliases = map[string][]string{"ls": {"list"}, "add": {"create"}, "edit": {"update"}}

// session is one run of an action.
type session struct {
	*client
	cli    *cli.Context
	nc     *nats.Conn
	js     jetstream.JetStream
	domain string
	json   bool
	force  bool
}

// subcommands turns actions into commands.
func subcommands(std console.Streams, actions ...action) (commands []*cli.Command) {
	for _, a := range actions {
		s := &session{client: newClient(std)}
		s.timeout = apiTimeout
		if a.json {
			a.flags = append(a.flags, &cli.BoolFlag{Name: "json", Usage: "print all details as JSON", Destination: &s.json})
		}
		if a.destructive {
			a.flags = append(a.flags, &cli.BoolFlag{Name: "force", Aliases: []string{"f"}, Usage: "do not ask for confirmation", Destination: &s.force})
		}
		domain := &cli.StringFlag{Category: "Connection", Name: "domain", Usage: "use the JetStream domain `NAME`", Destination: &s.domain}
		commands = append(commands, &cli.Command{
			Name:        a.name,
			Aliases:     actionAliases[a.name],
			ArgsUsage:   a.args,
			Usage:       a.usage,
			Description: a.description,
			Flags:       slices.Concat(a.flags, s.flags(), []cli.Flag{domain}),
			Action:      func(c *cli.Context) error { return s.run(c, &a) },
		})
	}
	return commands
}

// run connects and runs the action. Its context ends when no response can arrive anymore.
func (s *session) run(c *cli.Context, a *action) (err error) {
	s.cli = c
	most := len(strings.Fields(a.args))
	least := most - strings.Count(a.args, "[")
	if strings.Contains(a.args, "...") {
		most = c.NArg()
	}
	if err := cmdline.ExactArgs(c, max(least, min(c.NArg(), most))); err != nil {
		return err
	}
	if s.nc, err = s.connect(strings.TrimPrefix(c.Command.HelpName, "shoal "), a.reconnect); err != nil {
		return err
	}
	defer s.nc.Close()
	if timeout := jetstream.WithDefaultTimeout(s.timeout); s.domain == "" {
		s.js, err = jetstream.New(s.nc, timeout)
	} else {
		s.js, err = jetstream.NewWithDomain(s.nc, s.domain, timeout)
	}
	if err != nil {
		return natsError(err)
	}
	ctx, fail := context.WithCancelCause(c.Context)
	defer fail(nil)
	s.nc.SetClosedHandler(func(*nats.Conn) { fail(errors.New("the server closed the connection")) })
	s.nc.SetErrorHandler(func(nc *nats.Conn, sub *nats.Subscription, err error) {
		if s.onError(nc, sub, err); errors.Is(err, nats.ErrPermissionViolation) {
			fail(natsError(err))
		}
	})
	switch err := a.run(ctx, s); {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case err != nil:
		return s.explain(err)
	}
	return nil
}

// arg returns the argument with the index i, or "".
func (s *session) arg(i int) string { return s.cli.Args().Get(i) }

// explain rewrites an error of nats.go. The first argument of every action names the stream or bucket, and the second
// one the consumer, key or object.
func (s *session) explain(err error) error {
	is := func(targets ...error) bool {
		return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
	}
	var refusal *jetstream.APIError
	switch group := s.cli.Lineage()[1].Command.HelpName; {
	case is(jetstream.ErrJetStreamNotEnabledForAccount):
		return errors.New("this account may not use streams; add jetstream: enabled to it in the server's configuration")
	case is(nats.ErrNoResponders, jetstream.ErrJetStreamNotEnabled) && s.domain != "":
		return fmt.Errorf("--domain: no server stores streams in the domain %q", s.domain)
	case is(nats.ErrNoResponders, jetstream.ErrJetStreamNotEnabled):
		return errors.New("no server stores streams; start one with shoal -js, or see its log if it has that flag")
	case is(jetstream.ErrBucketNotFound):
		return fmt.Errorf("there is no bucket %q, see %s ls", s.arg(0), group)
	case is(jetstream.ErrBucketExists):
		return fmt.Errorf("bucket %s exists with other settings", s.arg(0))
	case is(jetstream.ErrStreamNotFound):
		return fmt.Errorf("there is no stream %q, see shoal stream ls", s.arg(0))
	case is(jetstream.ErrStreamNameAlreadyInUse, jetstream.ErrConsumerExists):
		return fmt.Errorf("that name exists with other settings, change them with %s edit", group)
	case is(jetstream.ErrConsumerNotFound):
		return fmt.Errorf("there is no consumer %q, see shoal consumer ls %s", s.arg(1), s.arg(0))
	case is(jetstream.ErrKeyNotFound, jetstream.ErrObjectNotFound):
		return fmt.Errorf("there is no %q in bucket %s", s.arg(1), s.arg(0))
	case is(jetstream.ErrInvalidBucketName, jetstream.ErrInvalidStoreName):
		return fmt.Errorf("%q is not a bucket name, use letters, digits, - and _", s.arg(0))
	case is(jetstream.ErrInvalidKey):
		return fmt.Errorf("%q is not a key, use letters, digits, - _ / = and inner dots", s.arg(1))
	case is(jetstream.ErrInvalidStreamName, jetstream.ErrInvalidConsumerName):
		return fmt.Errorf("%w, leave out spaces, dots, slashes and wildcards", natsError(err))
	case is(context.DeadlineExceeded, nats.ErrTimeout, jetstream.ErrAsyncPublishTimeout):
		return fmt.Errorf("no answer within %s, so the outcome is unknown; --timeout waits longer", s.timeout)
	case is(context.Canceled):
		return errors.New("interrupted")
	case errors.As(err, &refusal):
		return fmt.Errorf("%s (error %d)", escape(refusal.Description), refusal.ErrorCode)
	}
	return natsError(err)
}

// confirm asks the user before data is deleted. The format completes "This deletes".
func (s *session) confirm(format string, args ...any) error {
	if s.force {
		return nil
	}
	what := fmt.Sprintf(format, args...)
	if !console.IsTerminal(s.In) {
		return fmt.Errorf("this would delete %s; add --force to confirm", what)
	}
	fmt.Fprintf(s.Err, "This deletes %s. Continue? [y/N] ", what)
	answer, _ := bufio.NewReader(s.In).ReadString('\n')
	if !slices.Contains([]string{"y", "yes"}, strings.ToLower(strings.TrimSpace(answer))) {
		return errors.New("nothing was deleted")
	}
	return nil
}

// done prints a notice unless err is set, and returns err.
func (s *session) done(err error, format string, args ...any) error {
	if err == nil {
		s.notice(format, args...)
	}
	return err
}

// collect reads a channel to its end. The result is never nil, so that it is a list in JSON.
func collect[T any](items <-chan T) []T {
	list := []T{}
	for item := range items {
		list = append(list, item)
	}
	return list
}
