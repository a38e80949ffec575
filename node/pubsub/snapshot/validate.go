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
	names := make(map[string]int)
	return firstInvalid(require("LastID", b.LastID <= maxID), requireEach("Accounts", b.Accounts, func(a *Account) string {
		names[a.Name]++
		return cmp.Or(require("Name", names[a.Name] == 1), require("ReplyPrefix", isReplyPrefix(a.ReplyPrefix)))
	}))
}

// Validate returns an error that names the first missing or invalid field.
func (v *Replies) Validate() error {
	return firstInvalid(require("Prefix", isReplyPrefix(v.Prefix)), requireEach("Open", v.Open, func(r *replies.Reply) string {
		return cmp.Or(
			require("Subject", strings.HasPrefix(r.Subject, v.Prefix)),
			require("To", r.To != "" && !strings.ContainsAny(r.To, " \t\n"))) // a peer may send a carriage return
	}))
}

func isReplyPrefix(s string) bool {
	token, ok := strings.CutPrefix(s, replies.Prefix)
	return ok && len(token) > 1 && isWord(token) && strings.IndexAny(token, ".*>") == len(token)-1 && token[len(token)-1] == '.'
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
