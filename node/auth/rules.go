package auth

import (
	"slices"
	"strings"
	"time"
)

// Defaults of [ResponseRule].
const (
	defaultResponses      = 1
	defaultResponseExpiry = 2 * time.Minute
)

// Rules is the compiled form of [Permissions]. It is immutable.
//
// A subject with an empty token matches no list, just as it matches no subscription.
type Rules struct {
	publish, subscribe access
	responses          *ResponseRule
	permissions        *Permissions
}

// Permissions returns the source of the rules, with response defaults filled in. The caller must not modify
// it.
func (r *Rules) Permissions() *Permissions { return r.permissions }

// access is an allow list, nil if everything is allowed, and a deny list, nil if nothing is denied.
type access struct{ allow, deny *patterns }

// NewRules returns the rules for permissions that [Config.Validate] or [SubjectRules.Check] has accepted, or nil if they do
// not restrict anything.
func NewRules(p *Permissions) *Rules {
	if p == nil {
		return nil
	}
	r := &Rules{publish: newAccess(p.Publish), subscribe: newAccess(p.Subscribe), permissions: p}
	if p.Responses != nil {
		rule := p.Responses.WithDefaults()
		r.responses = &rule
		permissions := *p
		permissions.Responses = &rule
		r.permissions = &permissions
		// A response rule implies that all other subjects are denied unless they are listed.
		if r.publish.allow == nil {
			r.publish.allow = newPatterns(nil)
		}
	}
	if r.publish == (access{}) && r.subscribe == (access{}) {
		return nil
	}
	return r
}

// WithDefaults returns the rule with its defaults in place of zeros.
func (r ResponseRule) WithDefaults() ResponseRule {
	if r.Max == 0 {
		r.Max = defaultResponses
	}
	if r.Expires == 0 {
		r.Expires = defaultResponseExpiry
	}
	return r
}

func newAccess(s SubjectRules) access {
	var a access
	if s.Allow != nil {
		a.allow = newPatterns(s.Allow)
	}
	if len(s.Deny) > 0 {
		a.deny = newPatterns(s.Deny)
	}
	return a
}

// tokenBuffer holds the tokens of a typical subject, so that splitting does not allocate.
type tokenBuffer [24]string

// split returns the tokens of a subject, or none if one of them is empty.
func (b *tokenBuffer) split(subject string) []string {
	tokens := b[:0]
	for {
		token, rest, more := strings.Cut(subject, ".")
		if token == "" {
			return nil
		}
		tokens = append(tokens, token)
		if !more {
			return tokens
		}
		subject = rest
	}
}

// MayPublish reports whether a message may be published to the subject. Wildcards in a published subject are
// ordinary tokens.
func (r *Rules) MayPublish(subject string) bool {
	if r.publish == (access{}) {
		return true
	}
	var buffer tokenBuffer
	tokens := buffer.split(subject)
	if tokens == nil {
		return r.publish.allow == nil
	}
	if r.publish.allow != nil && !r.publish.allow.match(tokens, "").plain {
		return false
	}
	return r.publish.deny == nil || !r.publish.deny.match(tokens, "").plain
}

// MaySubscribe reports whether a subscription is allowed. queue may be empty. The allow list must cover every
// subject that the subscription matches. A fully denied subscription is refused; a partly denied one needs
// [Rules.Filter].
//
// If the allow list has queue rules for the subject, only those rules apply to queue subscriptions. A deny
// rule without a queue group applies to queue subscriptions too.
func (r *Rules) MaySubscribe(subject, queue string) bool {
	if r.subscribe == (access{}) {
		return true
	}
	var buffer tokenBuffer
	tokens := buffer.split(subject)
	if tokens == nil {
		return r.subscribe.allow == nil
	}
	// Denying "a.*" also refuses "a.>", although that would receive "a.b.c". nats-server does the same,
	// because it treats ">" as one token here. This errs on the safe side.
	if d := r.subscribe.deny; d != nil {
		if f := d.match(tokens, queue); f.plain || f.group {
			return false
		}
	}
	return r.subscribe.allow == nil || r.subscribe.allow.allows(tokens, queue)
}

// allows reports whether the entries together cover every subject that pattern matches.
func (p *patterns) allows(pattern []string, queue string) bool {
	// A pattern of fixed length is covered if it matches with its wildcards treated as unknown tokens. A
	// pattern with ">" needs that check at every length. One token more than the longest entry is enough:
	// only entries with ">" match there, and they match all longer subjects too.
	last := len(pattern)
	if pattern[last-1] == anyTail {
		pattern[last-1] = anyToken
		last = max(last, p.longest+1)
	}
	for {
		f := p.match(pattern, queue)
		if !f.group && (f.otherGroup || !f.plain) {
			return false
		}
		if len(pattern) == last {
			return true
		}
		pattern = append(pattern, anyToken)
	}
}

// Filter returns the filter for a subscription that [Rules.MaySubscribe] allows, or nil if the subscription
// matches no denied subject.
func (r *Rules) Filter(subject, queue string) *Filter {
	d := r.subscribe.deny
	if d == nil {
		return nil
	}
	var buffer tokenBuffer
	tokens := buffer.split(subject)
	if tokens == nil || !slices.Contains(tokens, anyToken) && tokens[len(tokens)-1] != anyTail {
		return nil
	}
	if !d.root.overlaps(tokens, queue) {
		return nil
	}
	return &Filter{deny: d, queue: queue}
}

// Responses returns the response limits with defaults filled in, or nil if there is no response rule.
func (r *Rules) Responses() *ResponseRule { return r.responses }

// Filter blocks denied messages from a wildcard subscription. It is immutable.
type Filter struct {
	deny  *patterns
	queue string
}

// Denies reports whether a message with the subject must not be delivered.
func (f *Filter) Denies(subject string) bool {
	var buffer tokenBuffer
	tokens := buffer.split(subject)
	if tokens == nil {
		return false
	}
	found := f.deny.match(tokens, f.queue)
	return found.plain || found.group
}
