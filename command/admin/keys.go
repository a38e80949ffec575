package admin

import (
	"bufio"
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/urfave/cli/v2"

	"shoal/command/console"
	"shoal/command/secrets"
	"shoal/membership"
)

// keysCommand is `shoal keys`, which manages gossip keys.
func keysCommand(std console.Streams) *cli.Command {
	k := &keys{client: newClient(std)}
	return &cli.Command{
		Name:      "keys",
		Usage:     "generate, list, install, use, remove or rotate gossip keys",
		ArgsUsage: "ACTION [KEY]",
		Description: "generate prints a new key for the --gossip_key file or for " + secrets.GossipKeyVariable + ".\n" +
			"list shows the fingerprints of the keys and the servers that have them.\n" +
			"install FILE sends the key in FILE to all servers; - reads standard input.\n" +
			"use FINGERPRINT switches encryption to that key on all servers.\n" +
			"remove FINGERPRINT deletes the key from all servers, unless a server needs it to rejoin.\n" +
			"rotate combines these steps and leaves all servers with one new key.",
		Flags: k.flags(&cli.BoolFlag{Name: "yes", Usage: "rotate without asking", Destination: &k.yes}),
		Action: func(c *cli.Context) error {
			action, ok := k.actions()[c.Args().First()]
			switch {
			case !c.Args().Present():
				return fmt.Errorf("an action is missing: %s %s", c.Command.HelpName, c.Command.ArgsUsage)
			case !ok:
				return fmt.Errorf("%q is not an action, use generate, list, install, use, remove or rotate", c.Args().First())
			case c.NArg()-1 < action.numArgs:
				return fmt.Errorf("%s: needs %s", c.Args().First(), action.argHelp)
			case c.NArg()-1 > action.numArgs:
				return fmt.Errorf("%q is one argument too many", c.Args().Get(action.numArgs+1))
			}
			return action.do(c.Context, c.Args().Get(1))
		},
	}
}

// keys implements the actions of `shoal keys`.
type keys struct {
	*client
	yes bool
}

// keyAction is an action of `shoal keys`. argHelp describes its argument, if it has one.
type keyAction struct {
	numArgs int
	argHelp string
	do      func(ctx context.Context, arg string) error
}

func (k *keys) actions() map[string]keyAction {
	return map[string]keyAction{
		"generate": {do: func(context.Context, string) error { return k.generate() }},
		"list":     {do: func(ctx context.Context, _ string) error { return k.list(ctx) }},
		"rotate":   {do: func(ctx context.Context, _ string) error { return k.rotate(ctx) }},
		"install":  {1, "the file with the key, or - for standard input", k.install},
		"use":      {1, "the fingerprint of the key, see shoal keys list", k.fingerprintAction("use", "All servers encrypt with %s\n")},
		"remove":   {1, "the fingerprint of the key, see shoal keys list", k.fingerprintAction("remove", "All servers have removed %s\n")},
	}
}

// keyBytes is the length of a new key, for AES-256.
const keyBytes = 32

func (k *keys) generate() error {
	key := make([]byte, keyBytes)
	rand.Read(key)
	_, err := fmt.Fprintln(k.Out, base64.StdEncoding.EncodeToString(key))
	return err
}

func (k *keys) list(ctx context.Context) error {
	var got keyList
	if err := k.call(ctx, http.MethodGet, "/keys", nil, &got); err != nil {
		return err
	}
	total := len(got.Silent)
	if len(got.Keys) > 0 {
		var all []string
		for _, key := range got.Keys {
			all = append(all, key.Holders...)
		}
		slices.Sort(all)
		total += len(slices.Compact(all))
	}
	t := tabwriter.NewWriter(k.Out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "FINGERPRINT\tSERVERS\tIN USE AT\tMISSING AT")
	for _, key := range got.Keys {
		fmt.Fprintf(t, "%s\t%d of %d\t%d\t%s\n", key.Fingerprint, len(key.Holders), total, len(key.Primary),
			orDash(strings.Join(missingFrom(got, key.Holders), ", ")))
	}
	if err := t.Flush(); err != nil {
		return err
	}
	for name, why := range got.Silent {
		fmt.Fprintf(k.Out, "%s did not respond: %s\n", name, why)
	}
	return nil
}

// missingFrom returns the servers that are not among the holders of a key.
func missingFrom(list keyList, holders []string) []string {
	var missing []string
	for _, key := range list.Keys {
		for _, name := range key.Holders {
			if !slices.Contains(holders, name) && !slices.Contains(missing, name) {
				missing = append(missing, name)
			}
		}
	}
	slices.Sort(missing)
	return missing
}

func (k *keys) install(ctx context.Context, file string) error {
	if _, err := secrets.ParseKey(file); err == nil {
		return errors.New("install: takes the name of a file, not a key: other users can see arguments")
	}
	var text []byte
	var err error
	if file == "-" {
		text, err = io.ReadAll(io.LimitReader(k.In, maxRequestSize))
	} else {
		text, err = os.ReadFile(file)
	}
	if err != nil {
		return fmt.Errorf("install: cannot read %s: %w", file, console.Cause(err))
	}
	list, err := secrets.ParseKeys(string(text))
	if err != nil {
		return fmt.Errorf("install: %w", err)
	}
	if len(list) > 1 {
		return fmt.Errorf("install: %s has %d keys, install one at a time", file, len(list))
	}
	name := membership.Fingerprint(list[0])
	if err := k.call(ctx, http.MethodPost, "/keys/install", keyRequest{Key: list[0]}, nil); err != nil {
		return err
	}
	_, err = fmt.Fprintf(k.Out, "All servers know %s; shoal keys use %s switches encryption to it\n", name, name)
	return err
}

// rotate switches all servers to a new key and removes the old keys. Every step can be repeated, so an error
// explains how to continue.
func (k *keys) rotate(ctx context.Context) error {
	var old keyList
	if err := k.call(ctx, http.MethodGet, "/keys", nil, &old); err != nil {
		return err
	}
	for name, why := range old.Silent {
		return fmt.Errorf("rotate: %s did not report its keys: %s", name, why)
	}
	if !k.yes {
		fmt.Fprint(k.Out, "All servers will encrypt gossip with a new key and remove their old keys. Continue? [y/N] ")
		line, _ := bufio.NewReader(k.In).ReadString('\n') // EOF means no
		if answer := strings.ToLower(strings.TrimSpace(line)); answer != "y" && answer != "yes" {
			return errors.New("rotate: nothing was changed; --yes skips the confirmation")
		}
	}
	key := make([]byte, keyBytes)
	rand.Read(key)
	name := membership.Fingerprint(key)
	if err := k.call(ctx, http.MethodPost, "/keys/install", keyRequest{Key: key}, nil); err != nil {
		return fmt.Errorf("rotate: key %s is new, but is not in use: %w; fix that, then run "+
			"shoal keys use %s and remove the others", name, err, name)
	}
	if err := k.call(ctx, http.MethodPost, "/keys/use", keyRequest{Fingerprint: name}, nil); err != nil {
		return fmt.Errorf("rotate: all servers know the new key %s: %w; fix that, then run "+
			"shoal keys use %s and remove the others", name, err, name)
	}
	for _, other := range old.Keys {
		if err := k.call(ctx, http.MethodPost, "/keys/remove", keyRequest{Fingerprint: other.Fingerprint}, nil); err != nil {
			return fmt.Errorf("rotate: the new key %s is in use: %w; fix that, then run shoal keys remove %s",
				name, err, other.Fingerprint)
		}
	}
	_, err := fmt.Fprintf(k.Out, "All servers encrypt with %s, and have no other key\n", name)
	return err
}

// fingerprintAction returns an action on an installed key. done is the format of its success message.
func (k *keys) fingerprintAction(action, done string) func(context.Context, string) error {
	return func(ctx context.Context, fingerprint string) error {
		err := k.call(ctx, http.MethodPost, "/keys/"+action, keyRequest{Fingerprint: fingerprint}, nil)
		if err != nil {
			return err
		}
		_, err = fmt.Fprintf(k.Out, done, fingerprint)
		return err
	}
}
