package auth

import (
	"fmt"
	"slices"
	"strings"
)

// Wildcard tokens.
const (
	anyToken = "*"
	anyTail  = ">"
)

// patterns is a set of subjects with wildcards. Each applies to all subscriptions or only to some queue
// groups. The set is a trie of tokens, so the cost of a lookup depends on the subject and not on the size of
// the set.
type patterns struct {
	root level
	// longest is the number of tokens in the longest entry.
	longest int
}

// level is a node of the trie.
type level struct {
	literal map[string]*level
	any     *level
	// here is the entry that ends at this level. tail is the entry that continues with ">".
	here, tail *entry
}

// entry records whether a pattern was listed without a queue group, and the groups it was listed with.
type entry struct {
	plain  bool
	groups []string
}

// newPatterns builds a set from subjects, which must be valid.
func newPatterns(subjects []string) *patterns {
	p := &patterns{}
	for _, s := range subjects {
		subject, queue := splitRule(s)
		tokens := strings.Split(subject, ".")
		p.longest = max(p.longest, len(tokens))
		at := &p.root
		end := &at.here
		for _, t := range tokens {
			switch t {
			case anyTail:
				end = &at.tail
				continue
			case anyToken:
				if at.any == nil {
					at.any = &level{}
				}
				at = at.any
			default:
				next := at.literal[t]
				if next == nil {
					if at.literal == nil {
						at.literal = make(map[string]*level)
					}
					next = &level{}
					at.literal[t] = next
				}
				at = next
			}
			end = &at.here
		}
		if *end == nil {
			*end = &entry{}
		}
		if queue == "" {
			(*end).plain = true
		} else {
			(*end).groups = append((*end).groups, queue)
		}
	}
	return p
}

// matchResult summarizes the entries that match a subject.
type matchResult struct {
	// plain is set if an entry has no queue group.
	plain bool
	// group is set if an entry covers the given queue group, and otherGroup if one names a different group.
	group, otherGroup bool
}

func (f *matchResult) add(e *entry, queue string) {
	if e == nil {
		return
	}
	f.plain = f.plain || e.plain
	if queue == "" {
		return
	}
	for _, g := range e.groups {
		if groupCovers(g, queue) {
			f.group = true
		} else {
			f.otherGroup = true
		}
	}
}

// match finds the entries that match tokens. A wildcard in tokens matches only a wildcard in the set, so it
// stands for an unknown token.
func (p *patterns) match(tokens []string, queue string) matchResult {
	var f matchResult
	p.root.match(tokens, queue, &f)
	return f
}

func (l *level) match(tokens []string, queue string, f *matchResult) {
	for {
		if len(tokens) == 0 {
			f.add(l.here, queue)
			return
		}
		f.add(l.tail, queue)
		next := l.literal[tokens[0]]
		tokens = tokens[1:]
		switch {
		case next == nil && l.any == nil:
			return
		case next == nil:
			l = l.any
		default:
			if l.any != nil {
				l.any.match(tokens, queue, f)
			}
			l = next
		}
	}
}

// overlaps reports whether some subject matches both pattern and an entry that applies to queue.
func (l *level) overlaps(pattern []string, queue string) bool {
	if len(pattern) == 0 {
		return l.here.appliesTo(queue)
	}
	if l.tail.appliesTo(queue) {
		return true
	}
	token, rest := pattern[0], pattern[1:]
	switch token {
	case anyTail:
		return l.any.hasEntry(queue) || anyLevel(l.literal, func(n *level) bool { return n.hasEntry(queue) })
	case anyToken:
		return l.any != nil && l.any.overlaps(rest, queue) ||
			anyLevel(l.literal, func(n *level) bool { return n.overlaps(rest, queue) })
	}
	next := l.literal[token]
	return next != nil && next.overlaps(rest, queue) || l.any != nil && l.any.overlaps(rest, queue)
}

// hasEntry reports whether an entry that applies to queue ends at or below l.
func (l *level) hasEntry(queue string) bool {
	return l != nil && (l.here.appliesTo(queue) || l.tail.appliesTo(queue) || l.any.hasEntry(queue) ||
		anyLevel(l.literal, func(n *level) bool { return n.hasEntry(queue) }))
}

func anyLevel(levels map[string]*level, ok func(*level) bool) bool {
	for _, n := range levels {
		if ok(n) {
			return true
		}
	}
	return false
}

// appliesTo reports whether e applies to a subscription in the given queue group, which may be empty.
func (e *entry) appliesTo(queue string) bool {
	return e != nil && (e.plain || queue != "" &&
		slices.ContainsFunc(e.groups, func(g string) bool { return groupCovers(g, queue) }))
}

// groupCovers reports whether the group pattern of a rule matches a queue group. Both may contain wildcards.
// A group named "v1.*" is an ordinary group, and the rule "v1.*" covers it too.
func groupCovers(rule, queue string) bool {
	if rule == queue {
		return true
	}
	for {
		r, moreRule, ruleGoesOn := strings.Cut(rule, ".")
		q, moreQueue, queueGoesOn := strings.Cut(queue, ".")
		switch {
		case r == anyTail && !ruleGoesOn:
			return true
		case r != q && (r != anyToken || q == anyTail):
			return false
		case ruleGoesOn != queueGoesOn:
			return false
		case !ruleGoesOn:
			return true
		}
		rule, queue = moreRule, moreQueue
	}
}

// splitRule returns the two parts of "subject queue".
func splitRule(rule string) (subject, queue string) {
	i := strings.IndexAny(rule, " \t")
	if i < 0 {
		return rule, ""
	}
	return rule[:i], strings.Trim(rule[i:], " \t")
}

// checkRules returns an error for the first invalid rule. If queues is set, rules may name a queue group.
func checkRules(rules []string, queues bool) error {
	for _, rule := range rules {
		subject, queue := splitRule(rule)
		switch {
		case !validPattern(subject), !queues && subject != rule:
			return fmt.Errorf("%q is not a subject: it needs non-empty tokens separated by dots, no spaces, "+
				"and \">\" at its end only", rule)
		case subject != rule && !validPattern(queue):
			return fmt.Errorf("%q does not name a queue group after the subject %q", rule, subject)
		}
	}
	return nil
}

// validPattern reports whether a subject may be subscribed to.
func validPattern(s string) bool {
	if strings.ContainsAny(s, " \t\r\n\f\x00") {
		return false
	}
	for {
		token, rest, more := strings.Cut(s, ".")
		if token == "" || token == anyTail && more {
			return false
		}
		if !more {
			return true
		}
		s = rest
	}
}
