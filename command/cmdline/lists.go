package cmdline

import (
	"errors"
	"strings"

	"github.com/urfave/cli/v2"
)

// AppendList parses the comma-separated items of text and appends them to list. If *given is false, it first
// clears list and sets *given, so that a flag replaces the values from a file.
func AppendList[T any](text string, list *[]T, given *bool, parse func(string) (T, error)) error {
	if !*given {
		*list, *given = nil, true
	}
	for one := range strings.SplitSeq(text, ",") {
		if one = strings.TrimSpace(one); one == "" {
			continue // generated lists often end with a comma
		}
		parsed, err := parse(one)
		if err != nil {
			return err
		}
		*list = append(*list, parsed)
	}
	return nil
}

// JoinAddrs returns a flag value that stores comma-separated cluster addresses in addrs. The flag is repeatable, and its
// first use replaces the content of addrs. check validates one address.
func JoinAddrs(addrs *[]string, check func(string) error) cli.Generic {
	return joinValue{addrs, new(bool), check}
}

type joinValue struct {
	addrs *[]string
	given *bool
	check func(string) error
}

func (v joinValue) Set(text string) error {
	if strings.Trim(text, ", ") == "" {
		// An unset variable in a script must not start a standalone server.
		return errors.New("names no server, write host or host:6222")
	}
	return AppendList(text, v.addrs, v.given, func(one string) (string, error) { return one, v.check(one) })
}

func (v joinValue) String() string {
	if v.addrs == nil {
		return ""
	}
	return strings.Join(*v.addrs, ",")
}
