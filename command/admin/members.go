package admin

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
	"unicode"

	"github.com/urfave/cli/v2"

	"shoal/command/cmdline"
	"shoal/command/console"
)

// watchInterval is the refresh interval of `shoal members --watch`.
const watchInterval = time.Second

// membersCommand is `shoal members`.
func membersCommand(std console.Streams) *cli.Command {
	a := newClient(std)
	var asJSON, watch, all, drift bool
	return &cli.Command{
		Name:  "members",
		Usage: "show the servers of the cluster",
		Description: "ADDRESS is the cluster address, as used by --routes and --join. SINCE is the uptime of a running server, the " +
			"downtime of an absent server, or the age of the route to a nats-server. An unnamed nats-server is listed by its " +
			"client address. LEADS and STORES count streams.\n" +
			"The exit status is 1 if two servers cannot reach each other or a server is missing. A server is missing if it " +
			"has failed, does not answer, or is a configured route that is not connected. A server that was stopped cleanly " +
			"is not missing. With --json or --drift, the exit status shows only whether the query succeeded.",
		Flags: a.flags(
			&cli.BoolFlag{Name: "all", Usage: "include servers that have left or were replaced", Destination: &all},
			&cli.BoolFlag{Name: "drift", Usage: "show the settings that differ between servers", Destination: &drift},
			&cli.BoolFlag{Name: "watch", Usage: "refresh every second, until ctrl-C", Destination: &watch},
			&cli.BoolFlag{Name: "json", Usage: "write JSON", Destination: &asJSON},
		),
		Action: func(c *cli.Context) error {
			if err := cmdline.ExactArgs(c, 0); err != nil {
				return err
			}
			ctx, stop := console.UntilInterrupted(c.Context)
			defer stop()
			for {
				var list memberList
				if err := a.call(ctx, http.MethodGet, "/members", nil, &list); err != nil {
					if ctx.Err() != nil {
						return nil
					}
					return err
				}
				if !all {
					list.Members = slices.DeleteFunc(list.Members, func(m memberRow) bool {
						return (m.Liveness == "failed" || m.Liveness == "left") && !m.Missing
					})
				}
				if !asJSON {
					list.trimDomain()
				}
				if watch && console.IsTerminal(a.Out) {
					fmt.Fprint(a.Out, "\x1b[H\x1b[2J")
				}
				if err := showMembers(a.Out, &list, asJSON, drift, time.Now()); err != nil {
					return err
				}
				var healthErr error
				if !asJSON && !drift {
					healthErr = list.healthError()
				}
				if !watch {
					return healthErr
				}
				if healthErr != nil {
					fmt.Fprintln(a.Out, healthErr)
				}
				select {
				case <-ctx.Done():
					return nil
				case <-time.After(watchInterval):
				}
			}
		},
	}
}

// trimDomain removes the domain that all server names share. Full names of cloud machines make the table too
// wide.
func (l *memberList) trimDomain() {
	var names []string
	for _, m := range l.Members {
		names = append(names, m.Name)
	}
	domain := commonDomain(names)
	cut := func(name *string) { *name = strings.TrimSuffix(*name, domain) }
	cut(&l.ServerName)
	for i := range l.Members {
		cut(&l.Members[i].Name)
	}
	for i := range l.Degraded {
		cut(&l.Degraded[i].From)
		cut(&l.Degraded[i].To)
	}
	for _, d := range l.Drift {
		for _, servers := range d.Values {
			for i := range servers {
				cut(&servers[i])
			}
		}
	}
}

// commonDomain returns the longest common suffix of names that starts with a dot and contains a letter. It
// returns "" for fewer than two names.
func commonDomain(names []string) string {
	if len(names) < 2 {
		return ""
	}
	for i, c := range names[0] {
		end := names[0][i:]
		if c == '.' && i > 0 && strings.ContainsFunc(end, unicode.IsLetter) &&
			!slices.ContainsFunc(names, func(n string) bool { return !strings.HasSuffix(n, end) || n == end }) {
			return end
		}
	}
	return ""
}

// label returns a server's name, plus its address if the name is ambiguous. Containers often share a default
// name.
func (l *memberList) label(id, name string) string {
	same, addr := 0, ""
	for _, m := range l.Members {
		if m.Name == name {
			same++
		}
		if m.ID == id {
			addr = m.Route
		}
	}
	if same < 2 || addr == "" {
		return name
	}
	return name + " (" + addr + ")"
}

// healthError returns an error if servers are missing, cannot reach each other, or this server found no peer.
func (l *memberList) healthError() error {
	var names []string
	for _, m := range l.Members {
		if m.Missing {
			names = append(names, l.label(m.ID, m.Name))
		}
	}
	switch {
	case len(names) == 1:
		return fmt.Errorf("1 server is missing: %s", names[0])
	case len(names) > 1:
		return fmt.Errorf("%d servers are missing: %s", len(names), strings.Join(names, ", "))
	case len(l.Degraded) > 0:
		p := l.Degraded[0]
		return fmt.Errorf("the cluster is split: %s does not reach %s", l.label(p.FromID, p.From), l.label(p.ToID, p.To))
	case l.Alone != "":
		return fmt.Errorf("%s is alone: %s", l.ServerName, l.Alone)
	}
	return nil
}

// since returns the start time of a live server, or the time an absent server was lost. A nats-server reports
// no start time, so the start of its route is used.
func (m *memberRow) since() time.Time {
	if m.Boot.IsZero() || m.Liveness != "alive" {
		return m.Since
	}
	return m.Boot
}

func showMembers(w io.Writer, list *memberList, asJSON, drift bool, now time.Time) error {
	switch {
	case asJSON && drift:
		return writeIndented(w, list.Drift)
	case asJSON:
		return writeIndented(w, list)
	case drift:
		return showDrift(w, list)
	}
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	streamTitles := ""
	if slices.ContainsFunc(list.Members, func(m memberRow) bool { return m.Streams != nil }) {
		streamTitles = "\tLEADS\tSTORES"
	}
	fmt.Fprintln(t, "NAME\tSTATE\tADDRESS\tVERSION\tRTT\tCLIENTS\tSINCE"+streamTitles)
	var problems []string
	for _, m := range list.Members {
		name, state, rtt, connections := m.Name, m.State, m.RTT, "-"
		if m.Self {
			name, rtt = name+" *", "-"
		}
		if m.Liveness != "alive" {
			state = m.Liveness
		} else if !m.HasRoute {
			state += ", no route"
		}
		switch {
		case m.Connections != nil:
			connections = fmt.Sprint(*m.Connections)
		case m.Error != "":
			connections = "?"
		}
		fmt.Fprintf(t, "%s\t%s\t%s\t%s\t%s\t%s\t%s", name, state, orDash(m.Route), orDash(m.Version), orDash(rtt), connections,
			age(now.Sub(m.since())))
		if s := m.Streams; s != nil {
			fmt.Fprintf(t, "\t%d\t%d (%s)", s.Leads, s.Stores, console.FormatBytes(s.Bytes))
			if len(s.Problems) > len(problems) {
				problems = s.Problems
			}
		} else if streamTitles != "" {
			fmt.Fprint(t, "\t-\t-")
		}
		fmt.Fprintln(t)
	}
	if err := t.Flush(); err != nil {
		return err
	}
	for _, m := range list.Members {
		if m.Relayed > 0 {
			fmt.Fprintf(w, "%s: an old process is relaying for %s since an upgrade %s ago.\n", list.label(m.ID, m.Name),
				console.Plural(m.Relayed, "connection"), age(now.Sub(m.RelayedSince)))
		}
	}
	for _, p := range problems {
		fmt.Fprintln(w, p+".")
	}
	for _, p := range list.Degraded {
		fmt.Fprintf(w, "%s has no route to %s for %s, although both are alive.\n", list.label(p.FromID, p.From), list.label(p.ToID, p.To),
			age(now.Sub(p.Since)))
	}
	if len(list.Drift) > 0 {
		fmt.Fprintf(w, "The servers differ in %s, see shoal members --drift.\n", console.Plural(len(list.Drift), "setting"))
	}
	return nil
}

func showDrift(w io.Writer, list *memberList) error {
	if len(list.Drift) == 0 {
		text := "There is no other server to compare with.\n"
		n := 0
		for _, m := range list.Members {
			if m.Connections != nil {
				n++
			}
		}
		if n > 1 {
			text = fmt.Sprintf("%d servers have the same settings.\n", n)
		}
		_, err := io.WriteString(w, text)
		return err
	}
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "SECTION\tSETTING\tVALUE\tSERVERS")
	for _, d := range list.Drift {
		section, setting := d.Section, d.Setting
		for _, value := range slices.Sorted(maps.Keys(d.Values)) {
			fmt.Fprintf(t, "%s\t%s\t%s\t%s\n", section, setting, value, strings.Join(d.Values[value], ", "))
			section, setting = "", ""
		}
	}
	return t.Flush()
}

func writeIndented(w io.Writer, v any) error {
	e := json.NewEncoder(w)
	e.SetIndent("", "  ")
	return e.Encode(v)
}

func orDash(text string) string {
	if text == "" {
		return "-"
	}
	return text
}

// age formats an elapsed time with at most two units.
func age(d time.Duration) string {
	switch {
	case d < 0 || d > 100*365*24*time.Hour:
		return "-"
	case d < time.Minute:
		return d.Truncate(time.Second).String()
	case d < time.Hour:
		return fmt.Sprintf("%dm%02ds", int(d.Minutes()), int(d.Seconds())%60)
	case d < 24*time.Hour:
		return fmt.Sprintf("%dh%02dm", int(d.Hours()), int(d.Minutes())%60)
	}
	return fmt.Sprintf("%dd%02dh", int(d.Hours())/24, int(d.Hours())%24)
}
