package snapshot

import (
	"cmp"
	"fmt"
	"math"
	"strings"

	"shoal/node/pubsub/replies"
	"shoal/subjects"
)

// maxID keeps the IDs of later connections from overflowing.
const maxID = 1 << 62

// Validate returns an error that names the first missing or invalid field.
func (c *Changes) Validate() error {
	return cmp.Or(c.State.Validate(), firstInvalid(
		require("ID", c.ID <= maxID),
		require("LastActive", c.LastActive >= 0),
		require("PingsOut", c.PingsOut >= 0 && c.PingsOut < math.MaxInt32),
		require("LastPing", !c.AwaitsPong || !c.LastPing.IsZero()),
		requireEach("Subscriptions", c.Subscriptions, func(s *Subscription) string {
			return cmp.Or(
				require("SID", s.SID != "" && (s.Account != "" || s.Subject == "" || isWord(s.SID))),
				require("Account", s.Account == "" || isWord(s.Account)),
				require("Subject", s.Subject == "" || isWord(s.Subject) && subjects.Valid(s.Subject)),
				require("Queue", s.Queue == "" || isWord(s.Queue)),
				require("Msgs", s.Msgs >= 0))
		}),
		requireEach("Responses", c.Responses, func(r *Response) string { return require("Subject", r.Subject != "") }),
	))
}

// Validate returns an error that names the first missing or invalid field.
func (b *Broker) Validate() error {
	names, subjects := make(map[string]int), make(map[string]int)
	for _, a := range b.Accounts {
		names[a.Name]++
	}
	return firstInvalid(require("LastID", b.LastID <= maxID), requireEach("Accounts", b.Accounts, func(a *Account) string {
		token, ok := strings.CutPrefix(a.ReplyPrefix, replies.Prefix)
		return cmp.Or(
			require("Name", names[a.Name] == 1),
			require("ReplyPrefix", ok && len(token) > 1 && isWord(token) && strings.IndexAny(token, ".*>") == len(token)-1 && token[len(token)-1] == '.'),
			requireEach("Replies", a.Replies, func(r *replies.Reply) string {
				subjects[r.Subject]++
				return cmp.Or(
					require("Subject", strings.HasPrefix(r.Subject, a.ReplyPrefix) && subjects[r.Subject] == 1),
					require("Account", names[r.Account] > 0),
					require("To", isWord(r.To)))
			}))
	}))
}

// isWord reports whether s can be one argument of a protocol line.
func isWord(s string) bool { return s != "" && !strings.ContainsAny(s, " \t\r\n") }

// require returns the name of a field if its check has failed, and otherwise "".
func require(field string, ok bool) string {
	if ok {
		return ""
	}
	return field
}

// requireEach returns the first field that check finds invalid in the elements of a list, or "".
func requireEach[T any](field string, list []T, check func(*T) string) string {
	for i := range list {
		if bad := check(&list[i]); bad != "" {
			return fmt.Sprintf("%s[%d].%s", field, i, bad)
		}
	}
	return ""
}

// firstInvalid turns the results of require into an error.
func firstInvalid(fields ...string) error {
	if bad := cmp.Or(fields...); bad != "" {
		return fmt.Errorf("invalid state: %s is missing, repeated or out of range", bad)
	}
	return nil
}
