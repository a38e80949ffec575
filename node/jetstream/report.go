package jetstream

import (
	"errors"
	"sync/atomic"
	"time"

	"shoal/node/jetstream/consumer"
	"shoal/streams"
	"shoal/streams/api"
	"shoal/streams/catalog"
)

// reportTimeout limits the wait for a report.
const reportTimeout = 3 * time.Second

var errReportTimeout = errors.New("the streams do not respond, the disk may be slow")

// Summary holds the totals of a service.
type Summary struct {
	streams.Usage
	Accounts int
	API      api.APIStats
	Store    streams.Stats
}

// Summary returns the totals, which are zero while streams are not served. It never waits for the disk.
func (s *Service) Summary() Summary {
	if s.Err() != nil {
		return Summary{}
	}
	return Summary{s.usage(), len(*s.accounts.Load()), s.apiStats(), s.engine.Stats()}
}

// usage sums the streams on this node, without the catalog.
func (s *Service) usage() streams.Usage {
	used, own := s.engine.Usage(""), s.engine.Usage(catalog.Account)
	used.Streams, used.Storage = used.Streams-own.Streams, used.Storage-min(own.Storage, used.Storage)
	return used
}

// Has reports whether an account is served. Unless their names are empty, it must have the stream, and this node
// must serve the consumer. Has never waits for the disk.
func (s *Service) Has(account, stream, consumer string) bool {
	a := s.account(account)
	if a == nil || stream == "" {
		return a != nil
	}
	st := a.stream(stream)
	if consumer == "" {
		return s.mode.config(a, stream) != nil
	}
	return st != nil && st.consumer(consumer) != nil
}

// ReportOptions select the details about consumers in a report.
type ReportOptions struct {
	// Account, if not empty, limits these details to one account.
	Account string
	// These fill the fields of [StreamReport] with the same names.
	Consumers, DirectConsumers, Progress bool
}

// AccountReport describes an account and its streams.
type AccountReport struct {
	Name    string
	Info    api.AccountInfo
	Streams []StreamReport
}

// StreamReport describes a stream and its consumers.
type StreamReport struct {
	*api.StreamInfo
	Leads           bool // false for a follower, which lists no consumers
	Consumers       []*api.ConsumerInfo
	DirectConsumers []*api.ConsumerInfo // the hidden consumers of mirrors and sources
	Progress        []ConsumerProgress
}

// ConsumerProgress holds the statistics of a consumer.
type ConsumerProgress struct {
	Name   string
	Config *api.ConsumerConfig
	consumer.Stats
}

// reporter builds reports on a goroutine of the service. They may need the disk, and a disk that hangs must not
// block monitoring.
type reporter struct {
	jobs  chan func()
	since atomic.Pointer[time.Time] // start of the current job
}

func (r *reporter) run(stop <-chan struct{}) {
	for {
		select {
		case job := <-r.jobs:
			r.since.Store(new(time.Now()))
			job()
			r.since.Store(nil)
		case <-stop:
			return
		}
	}
}

// Report describes all accounts. All lists are sorted by name. It returns an error if streams are not served, or if
// they do not respond within a few seconds.
func (s *Service) Report(o ReportOptions) ([]AccountReport, error) {
	if err := s.Err(); err != nil {
		return nil, err
	}
	if since := s.reporter.since.Load(); since != nil && time.Since(*since) > reportTimeout {
		return nil, errReportTimeout
	}
	result, timeout := make(chan []AccountReport, 1), time.After(reportTimeout)
	for jobs := s.reporter.jobs; ; jobs = nil {
		select {
		case jobs <- func() { result <- s.report(o) }:
		case accounts := <-result:
			return accounts, nil
		case <-timeout:
			return nil, errReportTimeout
		case <-s.running.Done():
			return nil, s.Err()
		}
	}
}

func (s *Service) report(o ReportOptions) (accounts []AccountReport) {
	for _, a := range s.accountList() {
		r, details := AccountReport{Name: a.name, Info: a.info()}, o
		if o.Account != "" && o.Account != a.name {
			details = ReportOptions{}
		}
		for _, st := range s.mode.stored(a) {
			r.Streams = append(r.Streams, st.report(details))
		}
		accounts = append(accounts, r)
	}
	return accounts
}

func (st *stream) report(o ReportOptions) StreamReport {
	infos := func(consumers []*consumer.Consumer) (list []*api.ConsumerInfo) {
		for _, c := range consumers {
			if info := c.Info(); info != nil {
				list = append(list, info)
			}
		}
		return list
	}
	r := StreamReport{StreamInfo: st.infoWithLeader(), Leads: st.IsLeader()}
	if o.Consumers {
		r.Consumers = infos(st.consumerList())
	}
	if o.DirectConsumers {
		r.DirectConsumers = infos(st.directConsumers())
	}
	if o.Progress {
		list := st.consumerList()
		r.Progress = make([]ConsumerProgress, len(list))
		for i, c := range list {
			r.Progress[i] = ConsumerProgress{c.Name(), c.Config(), c.Stats()}
		}
	}
	return r
}
