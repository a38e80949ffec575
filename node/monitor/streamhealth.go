package monitor

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"time"

	"shoal/node"
	"shoal/node/jetstream"
)

// A write to the journal causes a warning after slowWrite, and fails the health check after hungWrite.
const (
	slowWrite = 2 * time.Second
	hungWrite = 30 * time.Second
)

// checkStreams returns the HTTP status and the description of a failed check, or nil. A server that leaves the
// streams to a peer passes.
func (m *Monitor) checkStreams(o *HealthzOptions) (int, *HealthError) {
	js := m.source.Node().JetStream()
	if js == nil || o.ServerOnly {
		return 0, nil
	}
	e := &HealthError{Account: o.Account}
	err := js.Err()
	if err == nil {
		err = clusterHealth(js.Cluster(), o.MetaOnly)
	}
	switch {
	case errors.Is(err, jetstream.ErrOtherServer), m.handingOver.Load():
		return 0, nil
	case err != nil:
		return http.StatusServiceUnavailable, &HealthError{Type: "JETSTREAM", Error: err.Error()}
	case js.Summary().Store.Stalled > hungWrite:
		return http.StatusServiceUnavailable, &HealthError{Type: "JETSTREAM", Error: "the disk of the streams does not respond"}
	case o.MetaOnly || o.Account == "" || js.Has(o.Account, o.Stream, o.Consumer):
		return 0, nil
	case !js.Has(o.Account, "", ""):
		e.Type, e.Error = "ACCOUNT", fmt.Sprintf("JetStream account %q not found", o.Account)
	case !js.Has(o.Account, o.Stream, ""):
		e.Type, e.Stream, e.Error = "STREAM", o.Stream, fmt.Sprintf("JetStream stream %q not found on account %q", o.Stream, o.Account)
	default:
		e.Type, e.Stream, e.Consumer = "CONSUMER", o.Stream, o.Consumer
		e.Error = fmt.Sprintf("JetStream consumer %q not found for stream %q on account %q", o.Consumer, o.Stream, o.Account)
	}
	return http.StatusNotFound, e
}

// storeWarnings returns the problems of a store that is still served.
func (m *Monitor) storeWarnings() (list []node.Warning) {
	js := m.jetStream()
	if js == nil {
		return nil
	}
	warn := func(format string, args ...any) {
		list = append(list, node.Warning{Kind: node.WarnStreams, Text: fmt.Sprintf(format, args...)})
	}
	for _, text := range firstOf(js.Warnings(), 3) {
		warn("%s", text)
	}
	store := js.Summary().Store
	if store.Full {
		warn("The disk of %s is full, so streams refuse messages; free space or purge a stream", js.Options().StoreDir)
	}
	if store.Stalled > slowWrite {
		warn("The disk of %s has not finished a write for over %s, so publishes to streams wait", js.Options().StoreDir, slowWrite)
	}
	if n := len(store.Damaged); n > 0 {
		warn("%s is damaged (%d of %d files are); unless a replica heals it, put an intact copy in its place", store.Damaged[0], n, store.Files)
	}
	if store.Mismatches > 0 {
		warn("Replicas of a stream had different contents, which means faulty hardware or a bug; the log names the files")
	}
	for _, p := range firstOf(refusedLinks(js.Cluster()), 3) {
		warn("There is no link for streams to %s: %v", cmp.Or(p.Name, p.Server), p.Err)
	}
	return list
}
