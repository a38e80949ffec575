package secrets

import (
	"strings"
	"unsafe"

	"shoal/node/config"
)

// HideInArgs returns a copy of the process arguments and overwrites the secrets in the originals. Any user
// can list the arguments of any process. On Unix, the strings of os.Args point to the memory that ps and
// /proc show.
func HideInArgs(args []string) []string {
	taken := make([]string, len(args))
	for i, arg := range args {
		taken[i] = strings.Clone(arg)
	}
	for _, arg := range args {
		for _, token := range config.Invitations(arg) {
			blank(token) // in any argument, even a wrong one
		}
	}
	for i := 1; i < len(args); i++ {
		name, value, inline := strings.Cut(args[i], "=")
		if !strings.HasPrefix(name, "-") {
			continue
		}
		name = strings.TrimPrefix(strings.TrimPrefix(name, "-"), "-")
		if !inline {
			if i+1 == len(args) {
				break
			}
			value = args[i+1]
		}
		switch name {
		case "user", "pass", "auth", "password", "token":
			blank(value)
		case "gossip_key":
			if _, err := ParseKey(value); err == nil {
				blank(value) // a key passed by mistake instead of a file name
			}
		case "invite":
			if config.IsInvitation(value) {
				blank(value)
			}
		case "s", "server", "routes", "join":
			for url := range strings.SplitSeq(value, ",") {
				blankUserInfo(url)
			}
		case "cluster", "cluster_listen":
			blankUserInfo(value) // a single URL; its password may contain a comma
		}
	}
	return taken
}

// blankUserInfo overwrites the credentials in a URL.
func blankUserInfo(url string) {
	_, rest, ok := strings.Cut(url, "://")
	if !ok {
		rest = url
	}
	if at := strings.LastIndexByte(rest, '@'); at > 0 {
		blank(rest[:at])
	}
}

// blank overwrites the bytes of s in place. This is safe only for the process arguments, which the program
// does not read again.
func blank(s string) {
	if s == "" {
		return
	}
	for i := range unsafe.Slice(unsafe.StringData(s), len(s)) {
		unsafe.Slice(unsafe.StringData(s), len(s))[i] = 'x'
	}
}
