package accountconf

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"shoal/node/pubsub/msgtrace"
	"shoal/subjects"
)

// defaultResponseThreshold is the default timeout for a service's response.
const defaultResponseThreshold = 2 * time.Minute

// Compiled is the validated and immutable configuration of one account. The zero value has no limits and no
// imports.
type Compiled struct {
	Limits   Limits
	Trace    msgtrace.Policy
	Streams  []Stream
	services *subjects.Index[*Service] // by request subject; nil if there are none
	mappings *subjects.Index[*Mapper]  // nil if there are none
	system   map[string]*Service       // implicit imports from the system account, by request subject
}

// Stream is a compiled stream import.
type Stream struct {
	Exporter   string
	Pattern    string              // the pattern in the importing account
	ToExporter *subjects.Transform // maps a local subject to the exporter's
	ToLocal    *subjects.Transform // maps the exporter's subject to the local one
	AllowTrace bool
}

// Service is a compiled service import.
type Service struct {
	UserInfo   bool // the broker itself responds, and the other fields are zero
	Exporter   string
	ToExporter *subjects.Transform // maps a local subject to the exporter's
	Once       bool                // there is one response
	Threshold  time.Duration
	AllowTrace bool
}

// Compile validates a list of accounts and returns them by name. The result always has the global account and the
// system account. cluster selects the destinations of mappings.
func Compile(list []Options, system, cluster string) (map[string]*Compiled, error) {
	compiled, err := compileAccounts(withSystemExports(list, system), cluster)
	if err != nil {
		return nil, err
	}
	if compiled[GlobalAccount] == nil {
		compiled[GlobalAccount] = new(Compiled)
	}
	for name, c := range compiled {
		c.system = systemImports(name, system)
	}
	return compiled, nil
}

// Match returns the mapping and the service imports that apply to a subject. Both are usually nil.
func (c *Compiled) Match(subject []byte) (m *Mapper, services []*Service) {
	if c.mappings != nil {
		m = mostSpecific(c.mappings, subject)
	}
	if c.services != nil {
		var r subjects.Result[*Service]
		c.services.Match(subject, &r)
		services = r.Plain
	}
	if n := len(systemRequestPrefix); len(subject) > n && string(subject[:n]) == systemRequestPrefix {
		if s := c.system[string(subject)]; s != nil {
			services = append(services, s)
		}
	}
	return m, services
}

// Admits reports whether the account may have n clients.
func (c *Compiled) Admits(n int64) bool {
	return c.Limits.MaxConnections <= 0 || n <= int64(c.Limits.MaxConnections)
}

// blanks are the bytes that end a word of the protocol.
const blanks = " \t\r\n"

// isPattern reports whether subject is valid in a subscription.
func isPattern(subject string) bool {
	return subjects.Valid(subject) && !strings.ContainsAny(subject, blanks)
}

// compileAccounts validates and compiles the listed accounts, and returns them by name.
func compileAccounts(list []Options, cluster string) (map[string]*Compiled, error) {
	byName := map[string]*Options{GlobalAccount: {}}
	for i := range list {
		o := &list[i]
		switch {
		case o.Name == "":
			return nil, errors.New("accounts: an account has no name")
		case strings.ContainsAny(o.Name, blanks):
			return nil, fmt.Errorf("account %q: a name has no blanks or line ends, because they separate words in the protocol", o.Name)
		case o.Name == EveryAccount:
			return nil, fmt.Errorf("account %q: that stands for all accounts in system requests; choose another name", o.Name)
		case byName[o.Name] != nil && o.Name != GlobalAccount:
			return nil, fmt.Errorf("accounts: there are two called %q", o.Name)
		}
		byName[o.Name] = o
	}
	compiled := make(map[string]*Compiled, len(list))
	for i := range list {
		o := &list[i]
		c, err := o.compile(byName, cluster)
		if err != nil {
			return nil, fmt.Errorf("account %q: %w", o.Name, err)
		}
		compiled[o.Name] = c
	}
	return compiled, findCycle(list)
}

func (o *Options) compile(others map[string]*Options, cluster string) (*Compiled, error) {
	c := &Compiled{Limits: o.Limits, Trace: msgtrace.Policy{Dest: o.TraceDest, Sampling: o.TraceSampling}}
	if err := c.Trace.Validate(); err != nil {
		return nil, err
	}
	for _, e := range o.Exports {
		if err := e.validate(others); err != nil {
			return nil, err
		}
	}
	for i, im := range o.Imports {
		if slices.ContainsFunc(o.Imports[:i], im.duplicates) {
			return nil, im.duplicateError()
		}
		exporter := others[im.Account]
		if exporter == nil {
			return nil, fmt.Errorf("import of %q: there is no account %q", im.Subject, im.Account)
		}
		e, err := exporter.exportFor(o.Name, im)
		if err != nil {
			return nil, err
		}
		if err := c.add(im, e, im.Account); err != nil {
			return nil, fmt.Errorf("import of %q from %q: %w", im.Subject, im.Account, err)
		}
	}
	for _, m := range o.Mappings {
		compiled, err := m.compile(cluster)
		if err != nil {
			return nil, fmt.Errorf("mapping of %q: %w", m.Subject, err)
		}
		if c.mappings == nil {
			c.mappings = subjects.NewIndex[*Mapper]()
		}
		if len(compiled.destinations) > 0 {
			c.mappings.Insert(m.Subject, "", compiled)
		}
	}
	return c, nil
}

func (e *Export) validate(others map[string]*Options) error {
	if !isPattern(e.Subject) {
		return fmt.Errorf("export of %q: that is not a subject", e.Subject)
	}
	for _, name := range e.Accounts {
		if others[name] == nil {
			return fmt.Errorf("export of %q: there is no account %q", e.Subject, name)
		}
	}
	switch {
	case !e.Service && e.AllowTrace:
		return fmt.Errorf("export of %q: only a service export can allow tracing; for a stream, allow it in the import", e.Subject)
	case !e.Service && (e.Response != "" || e.ResponseThreshold != 0):
		return fmt.Errorf("export of %q: only a service has responses", e.Subject)
	case !slices.Contains([]ResponseType{"", ResponseSingleton, ResponseStream, ResponseChunked}, e.Response):
		return fmt.Errorf("export of %q: response %q is not Singleton, Stream or Chunked", e.Subject, e.Response)
	case e.TokenPosition != 0 && tokenAt(e.Subject, e.TokenPosition) != "*":
		return fmt.Errorf("export of %q: there is no * at position %d for the account name", e.Subject, e.TokenPosition)
	}
	return nil
}

// exportFor returns the export that permits an import.
func (o *Options) exportFor(importer string, im Import) (*Export, error) {
	kind, refused := "stream", false
	if im.Service {
		kind = "service"
	}
	for i := range o.Exports {
		e := &o.Exports[i]
		switch {
		case e.Service != im.Service || !subjects.Covers(e.Subject, im.Subject):
		case e.Accounts != nil && !slices.Contains(e.Accounts, importer),
			e.TokenPosition > 0 && tokenAt(im.Subject, e.TokenPosition) != importer:
			refused = true
		default:
			return e, nil
		}
	}
	if refused {
		return nil, fmt.Errorf("import of %q: account %q does not export that %s to it", im.Subject, o.Name, kind)
	}
	return nil, fmt.Errorf("import of %q: account %q exports no such %s", im.Subject, o.Name, kind)
}

// duplicates reports whether two imports would deliver the same messages twice. Services of different
// accounts may share a subject; each then gets the request.
func (im Import) duplicates(other Import) bool {
	if im.Account != other.Account || im.Service != other.Service {
		return false
	}
	if im.Service {
		return im.local() == other.local()
	}
	return im.Subject == other.Subject
}

// duplicateError returns the error for a duplicate import.
func (im Import) duplicateError() error {
	if im.Service {
		return fmt.Errorf("import of %q: another service of account %q has the subject %q already", im.Subject, im.Account, im.local())
	}
	return fmt.Errorf("import of %q: it is there twice", im.Subject)
}

// local returns the import's subject in the importing account.
func (im Import) local() string { return cmp.Or(im.To, im.Subject) }

// add compiles an import of the export e.
func (c *Compiled) add(im Import, e *Export, from string) error {
	if im.Service && im.AllowTrace {
		return errors.New("an import can allow tracing only of a stream; for a service, allow it in the export")
	}
	to := im.local()
	toLocal, err := subjects.NewTransform(im.Subject, to)
	if err != nil {
		return err
	}
	for _, subject := range []string{im.Subject, toLocal.Pattern()} {
		if !isPattern(subject) {
			return fmt.Errorf("%q is not a subject", subject)
		}
	}
	toExporter, ok := toLocal.Reverse()
	if !ok {
		return fmt.Errorf("%q must use every wildcard of the imported subject exactly once", to)
	}
	if !im.Service {
		c.Streams = append(c.Streams, Stream{Exporter: from, Pattern: toLocal.Pattern(), ToExporter: toExporter, ToLocal: toLocal, AllowTrace: im.AllowTrace})
		return nil
	}
	s := &Service{
		Exporter:   from,
		ToExporter: toExporter,
		Once:       e.Response == "" || e.Response == ResponseSingleton,
		Threshold:  e.ResponseThreshold,
		AllowTrace: e.AllowTrace,
	}
	s.Threshold = cmp.Or(s.Threshold, defaultResponseThreshold)
	if c.services == nil {
		c.services = subjects.NewIndex[*Service]()
	}
	c.services.Insert(toLocal.Pattern(), "", s)
	return nil
}

// findCycle returns an error if the imports form a cycle.
func findCycle(list []Options) error {
	type step struct{ account, subject string }
	byName := make(map[string]*Options, len(list))
	for i := range list {
		byName[list[i].Name] = &list[i]
	}
	var visit func(at step, service bool, path []step) error
	visit = func(at step, service bool, path []step) error {
		for _, before := range path {
			if _, overlap := subjects.Intersect(before.subject, at.subject); overlap && before.account == at.account {
				return fmt.Errorf("account %q: imports form a cycle: %q comes from itself", at.account, at.subject)
			}
		}
		o := byName[at.account]
		if o == nil {
			return nil
		}
		for _, im := range o.Imports {
			toLocal, err := subjects.NewTransform(im.Subject, im.local())
			if err != nil || im.Service != service {
				continue
			}
			if _, overlap := subjects.Intersect(toLocal.Pattern(), at.subject); overlap {
				if err := visit(step{im.Account, im.Subject}, service, append(path, at)); err != nil {
					return err
				}
			}
		}
		return nil
	}
	for _, o := range list {
		for _, im := range o.Imports {
			toLocal, err := subjects.NewTransform(im.Subject, im.local())
			if err != nil {
				continue
			}
			if err := visit(step{o.Name, toLocal.Pattern()}, im.Service, nil); err != nil {
				return err
			}
		}
	}
	return nil
}

// tokenAt returns the token at a position counted from 1, or "".
func tokenAt(subject string, position int) string {
	tokens := strings.Split(subject, ".")
	if position < 1 || position > len(tokens) {
		return ""
	}
	return tokens[position-1]
}
