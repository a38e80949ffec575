// Package subjects finds the subscriptions that match a published subject.
//
//	index := subjects.NewIndex[*subscription]()
//	index.Insert("orders.*", "", sub)
//
//	var result subjects.Result[*subscription]
//	stamp := index.Stamp(subject)
//	index.Match(subject, &result) // may be cached while index.Fresh(stamp)
//
// A subject is a list of tokens separated by dots. In a subscription's subject, also called a pattern, the
// token "*" matches any one token and a final ">" matches one or more. In a published subject, both are
// literal tokens.
//
// [Match], [Covers] and [Intersect] compare single patterns, and [Transform] rewrites subjects.
//
// Start reading at index.go.
package subjects
