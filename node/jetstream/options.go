package jetstream

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"shoal/node/pubsub"
	"shoal/streams"
	"shoal/streams/api"
	"shoal/streams/disk"
	"shoal/subjects"
)

// Defaults of [Options].
const (
	DefaultMaxMemory   = 1 << 30
	DefaultMaxRequests = 10_000
)

// serviceDir is the store directory of a user without a home directory.
const serviceDir = "/var/lib/shoal"

// Options configure a [Service]. The zero value of a field means its default.
type Options struct {
	// Enabled makes the node store streams.
	Enabled bool
	// StoreDir is the directory whose subdirectory "streams" holds the data. It defaults to [DefaultStoreDir].
	StoreDir string
	// MaxMemory and MaxStorage limit the bytes in all memory streams and in all file streams. A negative value
	// allows none. MaxStorage defaults to the space that the disk has.
	MaxMemory, MaxStorage int64
	// Domain makes the API also available as $JS.<Domain>.API. It applies even if Enabled is false, so that clients
	// of this node can address the streams of a peer that way.
	Domain string
	// UniqueTag is a prefix of tags, such as "az:". The replicas of a stream go to servers whose tags with it differ.
	UniqueTag string
	// ReplaceAfter is how long a server may be absent before its replicas are rebuilt on other servers.
	ReplaceAfter time.Duration
	// Accounts lists the accounts that may use streams, with their limits. Start from [api.Unlimited]. The global
	// account needs no entry if the node has no other account for clients.
	Accounts map[string]api.AccountLimits
	// Limits apply to all accounts.
	Limits api.ServerLimits
	// MaxRequests limits the API requests that wait in one account.
	MaxRequests int
	// AllowUnknownFields accepts requests with JSON fields that the API does not have.
	AllowUnknownFields bool
	// AckV2 adds the domain and a hash of the account to the reply subjects of delivered messages.
	AckV2 bool
	// FS, if not nil, replaces StoreDir, for example with a simulated disk.
	FS disk.FS
}

// DefaultStoreDir returns a directory that survives a restart of the machine: the state directory of a systemd
// service, or else shoal in the user's XDG state directory, or else /var/lib/shoal.
func DefaultStoreDir() string {
	if dir, _, _ := strings.Cut(os.Getenv("STATE_DIRECTORY"), ":"); filepath.IsAbs(dir) {
		return dir
	}
	if dir := os.Getenv("XDG_STATE_HOME"); filepath.IsAbs(dir) {
		return filepath.Join(dir, "shoal")
	}
	if home := os.Getenv("HOME"); filepath.IsAbs(home) && home != "/" && home != serviceDir {
		return filepath.Join(home, ".local", "state", "shoal")
	}
	return serviceDir
}

func (o Options) withDefaults() *Options {
	o.StoreDir = filepath.Clean(cmp.Or(o.StoreDir, DefaultStoreDir()))
	o.MaxMemory = cmp.Or(o.MaxMemory, DefaultMaxMemory)
	o.MaxRequests = cmp.Or(o.MaxRequests, DefaultMaxRequests)
	return &o
}

// Validate returns an error that names the first wrong option, given the accounts of the node.
func (o *Options) Validate(accounts []pubsub.AccountOptions, system string) error {
	if o.Domain != "" && !api.IsName(o.Domain) {
		return fmt.Errorf("jetstream.domain: %q is not a name, leave out spaces, dots, slashes and wildcards", o.Domain)
	}
	if o.ReplaceAfter < 0 {
		return fmt.Errorf("jetstream.replace_after: %v is negative", o.ReplaceAfter)
	}
	if o.MaxRequests < 0 {
		return fmt.Errorf("jetstream.request_queue_limit: %d is negative", o.MaxRequests)
	}
	accounts = withGlobal(accounts)
	for name := range o.Accounts {
		if name == system {
			return fmt.Errorf("account %q: the system account cannot have streams, remove its jetstream key", name)
		}
		if !hasAccount(accounts, name) {
			return fmt.Errorf("account %q: it has limits for streams, but is not configured", name)
		}
	}
	return nil
}

// CheckReload returns an error if next changes an option that needs a restart.
func (o *Options) CheckReload(next *Options) error {
	a, b := o.withDefaults(), next.withDefaults()
	var name string
	switch {
	case a.Enabled != b.Enabled:
		name = "jetstream"
	case !a.Enabled:
		return nil
	case a.StoreDir != b.StoreDir:
		name = "store_dir"
	case a.Domain != b.Domain:
		name = "jetstream.domain"
	case a.AckV2 != b.AckV2:
		name = "feature_flags.js_ack_fc_v2"
	case a.batchLimits() != b.batchLimits():
		name = "jetstream.limits.batch"
	default:
		return nil
	}
	return errors.New(name + ": it cannot change while the server runs, restart it")
}

func (o *Options) batchLimits() streams.BatchLimits {
	l := &o.Limits
	return streams.BatchLimits{PerStream: l.MaxBatchesPerStream, Total: l.MaxBatches, Msgs: l.MaxBatchMsgs, Timeout: l.BatchTimeout}
}

// accountLimits returns the accounts that may use streams.
func (o *Options) accountLimits(accounts []pubsub.AccountOptions, system string) map[string]api.AccountLimits {
	isOther := func(a pubsub.AccountOptions) bool { return a.Name != system && a.Name != pubsub.GlobalAccount }
	if len(o.Accounts) > 0 || slices.ContainsFunc(accounts, isOther) {
		return o.Accounts
	}
	return map[string]api.AccountLimits{pubsub.GlobalAccount: api.Unlimited()}
}

// WithDomain returns the accounts with the mappings that remove the domain from a subject. Permissions apply to
// the mapped subject, so the domain is no way around them.
func (o *Options) WithDomain(accounts []pubsub.AccountOptions) []pubsub.AccountOptions {
	if o.Domain == "" {
		return accounts
	}
	accounts = withGlobal(accounts)
	for i := range accounts {
		a := &accounts[i]
		for _, to := range []string{apiPrefix + ">", "$KV.>", "$OBJ.>"} {
			from := "$JS." + o.Domain + ".API." + strings.TrimPrefix(to, apiPrefix)
			if !api.Overlap(importedServices(a), from) && !slices.ContainsFunc(a.Mappings, func(m pubsub.Mapping) bool { return m.Subject == from }) {
				a.Mappings = append(slices.Clip(a.Mappings), pubsub.Mapping{Subject: from, Destinations: []pubsub.MappedTo{{Subject: to, Weight: 100}}})
			}
		}
	}
	return accounts
}

// withGlobal returns a copy of the list that includes the global account.
func withGlobal(accounts []pubsub.AccountOptions) []pubsub.AccountOptions {
	accounts = slices.Clone(accounts)
	if hasAccount(accounts, pubsub.GlobalAccount) {
		return accounts
	}
	return append(accounts, pubsub.AccountOptions{Name: pubsub.GlobalAccount})
}

func hasAccount(accounts []pubsub.AccountOptions, name string) bool {
	return slices.ContainsFunc(accounts, func(a pubsub.AccountOptions) bool { return a.Name == name })
}

// importedServices returns the patterns of the requests that an account sends to other accounts.
func importedServices(a *pubsub.AccountOptions) (patterns []string) {
	for _, im := range a.Imports {
		if t, err := subjects.NewTransform(im.Subject, cmp.Or(im.To, im.Subject)); im.Service && err == nil {
			patterns = append(patterns, t.Pattern())
		} else if im.Service {
			patterns = append(patterns, cmp.Or(im.To, im.Subject))
		}
	}
	return patterns
}
