package cmdline

import (
	"errors"
	"fmt"
	"strings"

	"github.com/urfave/cli/v2"
)

// ExactArgs returns a usage error unless the command has exactly n arguments.
func ExactArgs(c *cli.Context, n int) error {
	switch {
	case c.NArg() < n:
		return fmt.Errorf("an argument is missing: %s %s", c.Command.HelpName, c.Command.ArgsUsage)
	case c.NArg() > n:
		usage := strings.TrimSpace(c.Command.HelpName + " " + c.Command.ArgsUsage)
		return fmt.Errorf("%q is one argument too many: %s", c.Args().Get(n), usage)
	}
	return nil
}

// TLSError rewrites an error from loading certificates to name the flags instead of the configuration options.
func TLSError(err error) error {
	names := strings.NewReplacer("cert_file:", "--tlscert:", "key_file:", "--tlskey:", "ca_file:", "--tlscacert:")
	return errors.New(names.Replace(err.Error()))
}
