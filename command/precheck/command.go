package precheck

import (
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"shoal/command/client"
	"shoal/command/console"
)

// ErrUnsupported is returned after a report that lists something that does not work.
var ErrUnsupported = errors.New("shoal does not support all that is in use")

// Command returns `shoal migrate`.
func Command(std console.Streams, parser Parser) *cli.Command {
	dialer := client.NewDialer(std)
	return &cli.Command{
		Name:      "migrate",
		Usage:     "tell whether shoal can replace a nats-server",
		ArgsUsage: "--check FILE|URL",
		Description: "FILE is a configuration of nats-server, a compose file, values for the official Helm chart, or " +
			"Kubernetes manifests with a ConfigMap; - is standard input. URL is a running server. With nats://HOST and a " +
			"user of the system account, the whole cluster is checked. With http://HOST:8222, only that server is.\n" +
			"The check changes nothing. The exit status is 0 if everything works, 2 if something does not, and 1 if the " +
			"check is incomplete.",
		Flags: slices.Concat([]cli.Flag{
			&cli.BoolFlag{Name: "check", Usage: "report what works, what does not, and how to go on"},
			&cli.BoolFlag{Name: "all", Usage: "list all names instead of the first five"},
		}, dialer.Flags()),
		Action: func(c *cli.Context) error {
			if !c.Bool("check") || c.NArg() != 1 {
				return errors.New("migrate: needs --check and one file or URL, as in shoal migrate --check nats.conf")
			}
			r := &report{all: c.Bool("all")}
			var err error
			switch target := c.Args().First(); {
			case strings.HasPrefix(target, "http://"), strings.HasPrefix(target, "https://"):
				err = checkMonitor(r, dialer, target)
			case isAddress(target):
				err = checkCluster(r, dialer, target)
			default:
				err = checkFile(r, parser, target, std.In)
			}
			if err != nil {
				return err
			}
			if _, err := io.WriteString(std.Out, r.String()); err != nil {
				return err
			}
			return r.err()
		},
	}
}

// isAddress reports whether target names a server instead of a file.
func isAddress(target string) bool {
	if _, err := os.Stat(target); err == nil {
		return false
	}
	_, _, err := net.SplitHostPort(target)
	return err == nil || strings.Contains(target, "://") || strings.Contains(target, "@")
}
