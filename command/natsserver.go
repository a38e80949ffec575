package command

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"
)

// natsServer is the program name under which shoal follows the conventions of nats-server.
const natsServer = "nats-server"

func isNATSServer(program string) bool { return filepath.Base(program) == natsServer }

// fromNATSServer translates a command line of nats-server, and reports whether it asks for the version.
// nats-server accepts two forms of one flag, such as -m and --http_port, so each flag gets its main name.
func fromNATSServer(args []string) (translated []string, version bool) {
	flags := make(map[string]cli.Flag)
	for _, f := range newSettings().flags() {
		for _, name := range f.Names() {
			flags[name] = f
		}
	}
	args = slices.Clone(args)
	for i := 1; i < len(args); i++ {
		if !strings.HasPrefix(args[i], "-") {
			return args, args[i] == "version"
		}
		typed, _, hasValue := strings.Cut(args[i], "=")
		switch name := strings.TrimPrefix(typed[1:], "-"); {
		case name == "v" || name == "version":
			return args, true
		case name == "help_tls":
			return []string{args[0], "help", "all"}, false
		case flags[name] == nil:
			return args, false
		default:
			args[i] = "--" + flags[name].Names()[0] + args[i][len(typed):]
			if _, isBool := flags[name].(*cli.BoolFlag); !isBool && !hasValue {
				i++
			}
		}
	}
	return args, false
}

// applyProgramName switches the default dashboard off under the name nats-server. A script that starts several
// servers expects that port 8222 stays free for the server that asks for it.
func (s *settings) applyProgramName(program string) {
	if isNATSServer(program) && s.Monitor.Optional {
		s.Monitor.Port, s.Monitor.Optional = 0, false
	}
}
