package config

import (
	"math"
	"strconv"
	"strings"

	"shoal/node"
)

const maxNumber = math.MaxInt32

// accounts reads the accounts, given as a list of names or as a block.
func (b *block) accounts(s *Settings) {
	v := b.take("accounts")
	if v == nil {
		return
	}
	o := &s.Node
	switch accounts := v.data.(type) {
	case []value:
		for _, name := range b.textsOf(v, "accounts") {
			b.settings.keys["accounts."+name] = v.at
			b.addAccount(o, v.at, node.AccountOptions{Name: name})
		}
	case []entry:
		for _, e := range accounts {
			if e.variable {
				continue
			}
			b.settings.keys["accounts."+e.key] = e.at
			b.addAccount(o, e.at, b.block(&e.value, "accounts."+e.key).account(s, e.key))
		}
	default:
		b.wrongType(v, "accounts", "a block, or a list of names")
	}
}

func (b *block) addAccount(o *node.Options, at Position, a node.AccountOptions) {
	if a.Name == node.GlobalAccount {
		b.errorf(at, "accounts: %q is the global account, and needs no entry", a.Name)
		return
	}
	for _, other := range o.Accounts {
		if other.Name == a.Name {
			b.errorf(at, "accounts: %q is defined twice", a.Name)
			return
		}
	}
	o.Accounts = append(o.Accounts, a)
}

func (b *block) account(s *Settings, name string) node.AccountOptions {
	a := node.AccountOptions{Name: name}
	b.users(s, name, b.permissions("default_permissions"))
	if v := b.take("exports"); v != nil {
		for _, e := range b.blocks(v, "exports") {
			a.Exports = append(a.Exports, e.export())
		}
	}
	if v := b.take("imports"); v != nil {
		for _, im := range b.blocks(v, "imports") {
			a.Imports = append(a.Imports, im.imports())
		}
	}
	if v := b.take("mappings", "maps"); v != nil {
		a.Mappings = b.mappingsOf(v)
	}
	if v := b.take("limits"); v != nil {
		l := b.block(v, b.prefix()+"limits")
		l.limit(&a.Limits.MaxConnections, "max_connections", "max_conn")
		l.limit(&a.Limits.MaxSubscriptions, "max_subscriptions", "max_subs")
		l.limit(&a.Limits.MaxPayload, "max_payload", "max_pay")
		l.noEffect("shoal has no leaf nodes", "max_leafnodes", "max_leafs")
		l.done()
	}
	b.accountStreams(&s.Node.JetStream, name)
	if v := b.take("msg_trace", "trace_dest"); v != nil {
		b.trace(&a, v)
	}
	b.noEffect("only JWTs use it", "nkey")
	b.done()
	return a
}

// trace reads an account's message trace destination and sampling rate.
func (b *block) trace(a *node.AccountOptions, v *value) {
	if _, ok := v.data.(string); ok {
		a.TraceDest, _ = b.textOf(v, "msg_trace")
		return
	}
	t := b.block(v, b.prefix()+"msg_trace")
	t.text(&a.TraceDest, "dest")
	if v := t.take("sampling"); v != nil {
		if a.TraceSampling = t.percentage(v, "sampling", 1); a.TraceDest == "" {
			t.warnf(v.at, "%ssampling: has no effect, there is no dest", t.prefix())
		}
	}
	t.done()
}

// percentage reads an integer from minimum to 100, with an optional percent sign.
func (b *block) percentage(v *value, name string, minimum int64) int {
	percent := int64(-1)
	switch p := v.data.(type) {
	case int64:
		percent = p
	case string:
		if n, err := strconv.ParseInt(strings.TrimSuffix(p, "%"), 10, 32); err == nil {
			percent = n
		}
	}
	if percent < minimum || percent > 100 {
		b.fail(v.at, name, "must be a percentage, from %d to 100", minimum)
		return 0
	}
	return int(percent)
}

// streamOrService reads the stream or service key of an export or import.
func (b *block) streamOrService() (service bool, subject *value) {
	stream, subject := b.take("stream"), b.take("service")
	switch {
	case stream != nil && subject != nil:
		b.errorf(b.at, "%s has both a stream and a service, use a separate entry for each", b.prefix()[:len(b.prefix())-1])
	case stream == nil && subject == nil:
		b.errorf(b.at, "%s needs a stream or a service", b.prefix()[:len(b.prefix())-1])
	}
	if stream != nil {
		return false, stream
	}
	return true, subject
}

func (b *block) export() (e node.Export) {
	service, subject := b.streamOrService()
	e.Service = service
	if subject != nil {
		e.Subject, _ = b.textOf(subject, "subject")
	}
	if accounts, ok := b.texts("accounts"); ok {
		e.Accounts = accounts
	}
	b.number(&e.TokenPosition, 0, math.MaxUint8, "account_token_position")
	if !service {
		for _, key := range []string{"response", "response_type", "threshold", "response_threshold", "response_max_time", "response_time", "latency"} {
			if b.has(key) {
				b.errorf(b.at, "%s%s: is for services, a stream has no responses", b.prefix(), key)
			}
		}
	}
	if v := b.take("response_type", "response"); v != nil {
		if text, ok := b.textOf(v, "response_type"); ok {
			switch strings.ToLower(text) {
			case "single", "singleton":
				e.Response = node.ResponseSingleton
			case "stream":
				e.Response = node.ResponseStream
			case "chunk", "chunked":
				e.Response = node.ResponseChunked
			default:
				b.fail(v.at, "response_type", "%q is not Singleton, Stream or Chunked", text)
			}
		}
	}
	b.duration(&e.ResponseThreshold, false, "response_threshold", "threshold", "response_max_time", "response_time")
	b.unsupported("latency tracking", "latency")
	b.flag(&e.AllowTrace, "allow_trace")
	b.done()
	return e
}

func (b *block) imports() (im node.Import) {
	service, from := b.streamOrService()
	im.Service = service
	if from != nil {
		f := b.block(from, b.prefix()+"from")
		f.text(&im.Account, "account")
		f.text(&im.Subject, "subject")
		f.done()
		if im.Account == "" || im.Subject == "" {
			b.errorf(from.at, "%s: needs an account and a subject", strings.TrimSuffix(b.prefix(), "."))
		}
	}
	b.text(&im.To, "to")
	var prefix string
	b.text(&prefix, "prefix")
	if prefix != "" {
		switch {
		case im.To != "":
			b.errorf(b.at, "%sprefix: cannot be combined with the key to, use only one of them", b.prefix())
		case service:
			b.errorf(b.at, "%sprefix: is for streams, use to for a service", b.prefix())
		}
		im.To = strings.TrimSuffix(prefix, ".") + "." + im.Subject
	}
	b.unsupported("sharing of requester information", "share")
	b.flag(&im.AllowTrace, "allow_trace")
	b.done()
	return im
}

// mappings reads the subject mappings of the global account.
func (b *block) mappings(o *node.Options) {
	if v := b.take("mappings", "maps"); v != nil {
		b.settings.keys["accounts."+node.GlobalAccount] = v.at // position for errors about this account
		o.Accounts = append(o.Accounts, node.AccountOptions{Name: node.GlobalAccount, Mappings: b.mappingsOf(v)})
	}
}

// mappingsOf reads a block of subject mappings.
func (b *block) mappingsOf(v *value) (list []node.Mapping) {
	entries, ok := v.data.([]entry)
	if !ok {
		b.wrongType(v, "mappings", "a block of subjects")
		return nil
	}
	for _, e := range entries {
		if e.variable {
			continue
		}
		m := node.Mapping{Subject: e.key}
		if to, ok := e.data.(string); ok {
			m.Destinations = []node.MappedTo{{Subject: to, Weight: 100}}
		} else {
			for _, d := range e.list() {
				m.Destinations = append(m.Destinations, b.block(&d, b.prefix()+"mappings").destination())
			}
		}
		list = append(list, m)
	}
	return list
}

func (b *block) destination() (to node.MappedTo) {
	b.text(&to.Subject, "destination", "dest")
	b.text(&to.Cluster, "cluster")
	v := b.take("weight")
	b.done()
	if to.Subject == "" {
		b.errorf(b.at, "%sdestination: is missing", b.prefix())
	}
	if v == nil {
		b.errorf(b.at, "%sweight: is missing, it is a percentage", b.prefix())
		return to
	}
	to.Weight = b.percentage(v, "weight", 0)
	return to
}

// systemAccount reads the name of the system account.
func (b *block) systemAccount(o *node.Options) {
	v := b.take("system_account", "system")
	b.noEffect("the system account has no users by default", "no_system_account", "no_system", "no_sys_acc")
	if v == nil {
		return
	}
	name, ok := b.textOf(v, "system_account")
	if !ok {
		return
	}
	known := name == node.SystemAccount
	for _, a := range o.Accounts {
		known = known || a.Name == name
	}
	if !known {
		b.fail(v.at, "system_account", "there is no account %q", name)
	}
	o.SystemAccount = name
}
