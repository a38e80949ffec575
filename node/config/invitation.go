package config

import (
	"errors"
	"regexp"
)

// ErrInvitation reports an invitation in a setting that is not kept secret. It does not contain the
// invitation.
var ErrInvitation = errors.New("that is an invitation, start a server with --invite or SHOAL_INVITE to use it")

// An invitation token consists of "shoal", a format version, a dash and URL-safe base64.
var (
	invitationStart = regexp.MustCompile(`^shoal[0-9]+-`)
	// A host name may start like a token, as in shoal1-east.example, but a DNS label has at most 63 bytes. A
	// token starts with addresses, so its secrets come after that length.
	invitation = regexp.MustCompile(`shoal[0-9]+-[0-9A-Za-z_-]{57,}`)
)

// IsInvitation reports whether text starts like an invitation. The rest may be malformed.
func IsInvitation(text string) bool { return invitationStart.MatchString(text) }

// HasInvitation reports whether text contains an invitation.
func HasInvitation(text string) bool { return invitation.MatchString(text) }

// Invitations returns the invitations in text. The results share memory with text.
func Invitations(text string) []string { return invitation.FindAllString(text, -1) }
