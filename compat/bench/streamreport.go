package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"strings"
)

// streamResult holds the measurements of one figure.
type streamResult struct {
	Row    string               `json:"row"`
	Unit   string               `json:"unit"`
	Values map[string][]float64 `json:"values"` // by server, one for each round
	figure figure
}

// cell returns the median of a server, or nothing if the server did not run.
func (r streamResult) cell(server string) string {
	v := median(r.Values[server])
	switch {
	case r.Values[server] == nil:
		return ""
	case v >= 100:
		return formatRate(v)
	}
	return fmt.Sprintf("%.3g", v)
}

// compare returns the table cells that compare shoal with another server, and the grade.
func (r streamResult) compare(server string, want target) ([]string, grade) {
	var ratios []float64
	for i, v := range r.Values[server] {
		ratios = append(ratios, r.Values[shoalServer][i]/v)
	}
	if ratios == nil {
		return make([]string, 3), noTarget
	}
	ratio := spreadOf(ratios)
	cells := []string{r.cell(server), ratio.String(), ""}
	if len(ratios) == 1 {
		cells[1], _, _ = strings.Cut(cells[1], " ")
	}
	g := want.grade(ratio.Median, r.Unit == perSecond)
	if g != noTarget {
		cells[2] = fmt.Sprintf("%g, %g: %s", want.goal, want.floor, g)
	}
	return cells, g
}

// streamReport holds the results of all rows for streams.
type streamReport struct {
	machine string
	opts    options
	results []streamResult
}

// write prints a Markdown table, or a JSON line for each figure.
func (s streamReport) write(w io.Writer) error {
	if s.opts.json {
		for _, r := range s.results {
			if err := json.NewEncoder(w).Encode(r); err != nil {
				return err
			}
		}
		return nil
	}
	out := bufio.NewWriter(w)
	fmt.Fprintf(out, "\n%s\nlazy = nats-server with its defaults, always = with sync_interval: always; ratio = median of shoal/other (quartiles)\n", s.machine)
	if s.opts.quick {
		fmt.Fprintln(out, "--quick: the counts of stored messages, keys, idle streams and consumers are a tenth of those named")
	}
	if o := s.opts; o.idleStreams != defaultIdleStreams || o.idleConsumers != defaultIdleConsumers {
		fmt.Fprintf(out, "the idle rows have %d streams with %d consumers each\n", o.idleStreams, o.idleConsumers)
	}
	all := table{head: []string{"scenario", "", "shoal", "lazy", "ratio", "goal, floor", "always", "ratio", "goal, floor"}}
	change := table{head: []string{"against the earlier build", "", "now", "before", "ratio"}}
	for i, r := range s.results {
		name := r.Row
		if i > 0 && s.results[i-1].Row == name {
			name = ""
		}
		lazy, _ := r.compare(lazyServer, r.figure.lazy)
		always, _ := r.compare(alwaysServer, r.figure.always)
		all.add(append(append([]string{name, r.Unit, r.cell(shoalServer)}, lazy...), always...)...)
		if before, _ := r.compare(beforeServer, target{}); s.opts.before != "" {
			change.add(name, r.Unit, r.cell(shoalServer), before[0], before[1])
		}
	}
	all.write(out)
	change.write(out)
	return out.Flush()
}

// verdict returns the exit status and the reason for a nonzero status.
func (s streamReport) verdict() (int, error) {
	var under []string
	for _, r := range s.results {
		_, lazy := r.compare(lazyServer, r.figure.lazy)
		_, always := r.compare(alwaysServer, r.figure.always)
		if lazy == missed || always == missed {
			under = append(under, fmt.Sprintf("%s (%s)", r.Row, r.Unit))
		}
	}
	if len(under) > 0 {
		return exitMissed, fmt.Errorf("floor missed: %s", strings.Join(under, "; "))
	}
	return exitOK, nil
}
