package streamchaos

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"shoal/compat/internal/chaos"
	"shoal/compat/internal/lab"
	"shoal/compat/internal/ledger"
	"shoal/compat/internal/loopdisk"
)

const (
	loadTime     = 2 * time.Second // before the first fault
	pollInterval = 100 * time.Millisecond
)

// ErrSetup marks a run that could not inject its fault.
var ErrSetup = errors.New("cannot set up the scenario")

// Settings configures a run.
type Settings struct {
	// Fault is how long a fault lasts.
	Fault time.Duration
	// Patience limits each wait for the cluster.
	Patience time.Duration
	// KeepIn is the directory in which a failed run leaves its logs and stores, unless it is empty.
	KeepIn string
	// Logs receives the steps of the run and the logs of all nodes. It may be nil.
	Logs io.Writer
}

// Outcome holds the figures of a run.
type Outcome struct {
	Tally      ledger.Tally  // each counter is that of the worst replica
	Differ     int           // replicas that cannot be read, or differ from the most common content
	Pause      chaos.Seconds // the longest time in which no client got an acknowledgement
	Replicated chaos.Seconds // the longest time from a repair until all replicas were current
}

// run is a cluster under load. After the first error it skips all steps, so that a scenario is a plain list of them.
type run struct {
	*lab.Lab
	Settings
	shape
	ctx   context.Context
	dir   string
	disks map[string]*loopdisk.Disk // by the name of the node
	load  *load
	away  *lab.Node // gets no API requests

	events   bytes.Buffer
	repaired time.Time // when the last step ended
	outcome  Outcome
	err      error
}

// Run runs the scenario on a new cluster. It returns an error if the cluster broke a promise or did not heal.
func (s Scenario) Run(ctx context.Context, c chaos.Contestant, settings Settings) (_ Outcome, err error) {
	r := &run{Settings: settings, shape: s.shape, ctx: ctx, disks: map[string]*loopdisk.Disk{}}
	r.outcome.Pause, r.outcome.Replicated = chaos.Unmeasured, chaos.Unmeasured
	defer func() { err = errors.Join(err, r.close()) }()
	if err := r.build(c); err != nil {
		return r.outcome, fmt.Errorf("%w: %w", ErrSetup, err)
	}
	if r.prepare(); r.err != nil {
		err = fmt.Errorf("%w: %w", ErrSetup, r.err)
	} else {
		err = r.measure(s.inject)
	}
	if r.Logs != nil {
		fmt.Fprint(r.Logs, &r.events, r.Log())
	}
	if err != nil && r.KeepIn != "" && ctx.Err() == nil {
		r.note("%v", err)
		dir, keepErr := r.keep(s.Name)
		err = errors.Join(fmt.Errorf("%w; the logs and stores are in %s", err, dir), keepErr)
	}
	return r.outcome, err
}

const config = `jetstream { store_dir: %q, max_file_store: 1TB }
accounts {
  APP { jetstream: enabled, users: [{user: app, password: app}] }
  SYS { users: [{user: sys, password: sys}] }
}
system_account: SYS
no_auth_user: app
`

// build makes the disks and the network.
func (r *run) build(c chaos.Contestant) (err error) {
	temp, err := filepath.Abs(os.TempDir())
	if err != nil {
		return err
	}
	if temp, err = filepath.EvalSymlinks(temp); err != nil {
		return err
	}
	if r.dir, err = os.MkdirTemp(temp, "streams-"); err != nil {
		return err
	}
	for i := 0; i < r.nodes && r.diskSize > 0; i++ {
		name := fmt.Sprint("node-", i+1)
		if err := os.Mkdir(filepath.Join(r.dir, name), 0o700); err != nil {
			return err
		}
		d, err := loopdisk.New(filepath.Join(r.dir, name), r.diskSize)
		if err != nil {
			return fmt.Errorf("no ext4 file system in a loop device: %w", err)
		}
		r.disks[name] = d
	}
	r.Lab, err = lab.New(lab.Options{Nodes: r.nodes + r.spares, Kind: c.Kind, Flags: c.Flags, Join: c.Join, Seeds: r.nodes,
		Config: func(name string) string { return fmt.Sprintf(config, r.store(name)) }})
	return err
}

func (r *run) store(name string) string {
	if d := r.disks[name]; d != nil {
		return filepath.Join(d.Dir(), "store")
	}
	return filepath.Join(r.dir, name)
}

// prepare starts the nodes and the load. The stream and its consumer are durable before the load begins.
func (r *run) prepare() {
	r.start(r.Nodes[:r.nodes]...)
	r.step("connect", func() (err error) {
		r.load, err = connect(r.Nodes)
		return err
	})
	r.create()
	r.await("the replicas", r.checkReplicas)
	for name, d := range r.disks {
		r.step("sync the disk of "+name, d.Sync)
	}
	if r.isLarge {
		r.addBulk(bulkCount)
	}
	r.step("start the load", func() error { return r.load.start(r.ctx) })
	r.await("the clients", r.checkClients)
	r.sleep(loadTime)
}

func (r *run) addBulk(count int) {
	leader := r.leader()
	r.step("publish large messages", func() error {
		ctx, cancel := context.WithTimeout(r.ctx, r.Patience+time.Duration(count)*time.Second) // this is no benchmark
		defer cancel()
		return r.load.publishBulk(ctx, leader, count)
	})
}

// measure injects the faults. It reads the replicas even if the cluster does not heal.
func (r *run) measure(inject func(*run)) error {
	r.load.progress.takePause()
	r.outcome.Replicated = 0
	inject(r)
	r.awaitReplicated()
	r.await("the clients", r.checkClients)
	r.sleep(loadTime)
	pause, end := r.load.progress.takePause()
	r.note("the longest pause took %v and ended at %s", pause, end.Format(timeFormat))
	r.outcome.Pause = chaos.Seconds(pause.Seconds())
	r.load.stopPublishers()
	if r.err != nil {
		r.outcome.Replicated = chaos.Never
	}
	r.await("the consumer", r.checkConsumer)
	r.load.stop()
	return errors.Join(r.err, r.audit())
}

const timeFormat = "15:04:05.000"

func (r *run) note(format string, args ...any) {
	fmt.Fprintln(&r.events, time.Now().Format(timeFormat), fmt.Sprintf(format, args...))
}

// step changes the cluster.
func (r *run) step(title string, do func() error) {
	if r.err = cmp.Or(r.err, r.ctx.Err()); r.err != nil {
		return
	}
	r.note("%s", title)
	if err := do(); err != nil {
		r.err = fmt.Errorf("%s: %w", title, err)
	}
	r.repaired = time.Now()
}

// await calls check until it succeeds.
func (r *run) await(what string, check func() error) {
	last := ""
	for deadline := time.Now().Add(r.Patience); r.err == nil; r.sleep(pollInterval) {
		switch err, crashed := check(), slices.IndexFunc(r.Nodes, (*lab.Node).HasCrashed); {
		case crashed >= 0:
			r.err = fmt.Errorf("%s has exited", r.Nodes[crashed].Name)
		case err == nil:
			r.note("%s: ok", what)
			return
		case time.Now().After(deadline):
			r.err = fmt.Errorf("waited %v for %s: %w", r.Patience, what, err)
		case err.Error() != last:
			last = err.Error()
			r.note("%s: %s", what, last)
		}
	}
}

func (r *run) sleep(d time.Duration) {
	if r.err == nil && !sleep(r.ctx, d) {
		r.err = r.ctx.Err()
	}
}

// sleep reports false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}

func (r *run) started() []*lab.Node {
	return slices.DeleteFunc(slices.Clone(r.Nodes), func(n *lab.Node) bool { return !n.IsStarted() })
}

// keep ends the nodes, and saves their logs, goroutines and stores in a new directory.
func (r *run) keep(scenario string) (string, error) {
	dir, err := os.MkdirTemp(r.KeepIn, "chaos-"+scenario+"-")
	if err != nil {
		return "", err
	}
	write := func(name, text string) {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	write("steps.log", r.events.String())
	for _, n := range r.Nodes {
		write(n.Name+".log", n.Log())
	}
	for _, n := range r.started() {
		_, _ = n.Thaw(), n.Signal(syscall.SIGABRT) // the server may have exited
		write(n.Name+".stacks", fmt.Sprint(n.AwaitExit()))
	}
	for _, n := range r.Nodes {
		if copyErr := os.CopyFS(filepath.Join(dir, n.Name), os.DirFS(r.store(n.Name))); !errors.Is(copyErr, os.ErrNotExist) {
			err = errors.Join(err, copyErr)
		}
	}
	return dir, err
}

func (r *run) close() (err error) {
	if r.load != nil {
		r.load.close()
	}
	if r.Lab != nil {
		r.Close()
	}
	for _, d := range r.disks {
		err = errors.Join(err, d.Unmount())
	}
	return errors.Join(err, os.RemoveAll(r.dir))
}
