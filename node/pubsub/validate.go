package pubsub

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"strings"

	"shoal/node/pubsub/replies"
	"shoal/subjects"
	"shoal/wire"
)

// maxRestoredID keeps the IDs of later connections from overflowing.
const maxRestoredID = 1 << 62

// DecodeState decodes JSON into state, which is a pointer, and validates it. Unknown fields are errors.
func DecodeState(data []byte, state interface{ Validate() error }) error {
	d := json.NewDecoder(bytes.NewReader(data))
	d.DisallowUnknownFields()
	if err := d.Decode(state); err != nil {
		return fmt.Errorf("pubsub: invalid state: %w", err)
	}
	if _, err := d.Token(); err != io.EOF {
		return invalidState("more data follows it")
	}
	return state.Validate()
}

func invalidState(format string, args ...any) error {
	return fmt.Errorf("pubsub: invalid state: "+format, args...)
}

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
		return invalidState("%s is missing, repeated or out of range", bad)
	}
	return nil
}

// addOnce adds key to set and reports whether it is new.
func addOnce[K comparable](set map[K]bool, key K) bool {
	isNew := !set[key]
	set[key] = true
	return isNew
}

// isWord reports whether s can be one argument of a protocol line.
func isWord[S ~string](s S) bool {
	for i := range len(s) {
		if s[i] <= ' ' && strings.IndexByte(blanks, s[i]) >= 0 {
			return false
		}
	}
	return s != ""
}

// Validate returns an error that names the first missing or invalid field.
func (s *SessionState) Validate() error {
	return cmp.Or(s.State.Validate(), firstInvalid(
		require("ID", s.ID <= maxRestoredID),
		require("LastActive", s.LastActive >= 0),
		require("PingsOut", s.PingsOut >= 0 && s.PingsOut < math.MaxInt32),
		require("LastPing", !s.AwaitsPong || !s.LastPing.IsZero()),
		require("RTT", s.RTT >= 0),
		require("Penalties", s.Penalties&^(PenaltyLeaving|PenaltyDraining|PenaltySilent) == 0),
	))
}

// Validate returns an error that names the first missing or invalid field.
func (s *ClientState) Validate() error {
	sids := make(map[RawString]bool)
	return cmp.Or(s.SessionState.Validate(), firstInvalid(
		require("Account", isWord(s.Account)),
		requireEach("Subscriptions", s.Subscriptions, func(v *SubscriptionState) string {
			return cmp.Or(v.invalidField(Scope{}),
				require("SID", isWord(v.SID) && addOnce(sids, v.SID)),
				require("Msgs", v.Msgs >= 0),
				require("Max", v.Max == 0 || v.Max > v.Msgs),
				require("Weight", v.Weight == 0),
				require("Leaf", !v.Leaf))
		}),
		require("Subscriptions or NumSubscriptions", s.NumSubscriptions == len(s.Subscriptions)),
		requireEach("Responses", s.Responses, func(v *ResponseState) string {
			return cmp.Or(require("Subject", isWord(v.Subject)), require("Expires", !v.Expires.IsZero()))
		}),
	))
}

// Validate returns an error that names the first missing or invalid field.
func (s *RouteState) Validate() error {
	sids, topics := make(map[RawString]bool), make(map[[3]RawString]bool)
	if err := cmp.Or(s.SessionState.Validate(), firstInvalid(
		require("Scope.Account", s.Scope.Account == "" || isWord(s.Scope.Account)),
		require("Scope.Size", s.Scope.Size >= 0 && s.Scope.Size <= math.MaxInt32),
		require("Scope.Index", s.Scope.Index >= 0), // a peer with a larger pool uses indexes above Size
	)); err != nil {
		return err
	}
	return firstInvalid(
		requireEach("Subscriptions", s.Subscriptions, func(v *SubscriptionState) string {
			return cmp.Or(v.invalidField(Scope{Account: s.Scope.Account}),
				require("SID", v.hasRemoteSID() && addOnce(sids, v.SID)),
				require("Msgs", v.Msgs >= 0),
				require("Max", v.Max == 0))
		}),
		require("Subscriptions or NumSubscriptions", s.NumSubscriptions == len(s.Subscriptions)),
		requireEach("Announced", s.Announced, func(v *InterestState) string {
			return cmp.Or(v.invalidField(s.Scope),
				require("Subject", addOnce(topics, [...]RawString{v.Account, v.Subject, v.Queue})),
				require("Weight", v.Weight > 0))
		}),
	)
}

func (s *InterestState) invalidField(scope Scope) string {
	return cmp.Or(
		require("Account", isWord(s.Account) && scope.Includes(string(s.Account))),
		require("Subject", isWord(s.Subject) && subjects.Valid(string(s.Subject))),
		require("Queue", s.Queue == "" || isWord(s.Queue)),
		require("Weight", s.Weight >= 0 && s.Weight <= math.MaxInt32))
}

// hasRemoteSID reports whether SID agrees with the other fields. Otherwise the peer could not withdraw the interest.
func (s *SubscriptionState) hasRemoteSID() bool {
	op := wire.Op{Account: []byte(s.Account), Subject: []byte(s.Subject), Queue: []byte(s.Queue)}
	if parts := strings.Split(string(s.SID), " "); len(parts) > 2 {
		op.Origin = []byte(parts[2])
	}
	return remoteSID(&op) == string(s.SID) && s.Leaf == (len(op.Origin) > 0)
}

// Validate returns an error that names the first missing or invalid field.
func (s *AccountState) Validate() error { return firstInvalid(s.invalidField()) }

func (s *AccountState) invalidField() string {
	prefix, seen := s.ReplyPrefix, make(map[string]bool)
	return cmp.Or(
		require("Name", isWord(s.Name)),
		require("Options", s.Options == nil),
		require("ReplyPrefix", isWord(prefix) && len(prefix) > len(replies.Prefix) && strings.HasPrefix(prefix, replies.Prefix) &&
			strings.HasSuffix(prefix, ".") && isLiteral([]byte(prefix[:len(prefix)-1]))),
		requireEach("Replies", s.Replies, func(v *PendingReply) string {
			return cmp.Or(
				require("Subject", isWord(v.Subject) && strings.HasPrefix(v.Subject, prefix) && addOnce(seen, v.Subject)),
				require("Account", isWord(v.Account)),
				require("To", isWord(v.To)),
				require("Threshold", v.Threshold > 0),
				require("Expires", !v.Expires.IsZero()))
		}))
}

// blanks are the bytes that end a word of the protocol.
const blanks = " \t\r\n"
