package main

import (
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"text/tabwriter"
)

// column is a measured value and its format.
type column struct {
	title  string
	format func(float64) string
}

// table collects the results of all runs of a scenario.
type table struct {
	columns []column
	order   []string               // server names in display order
	values  map[string][][]float64 // by server and column
}

// add records the results of one run.
func (t *table) add(server string, values []float64) {
	if t.values == nil {
		t.values = map[string][][]float64{}
	}
	if t.values[server] == nil {
		t.order = append(t.order, server)
		t.values[server] = make([][]float64, len(t.columns))
	}
	for i, v := range values {
		t.values[server][i] = append(t.values[server][i], v)
	}
}

// line formats the results of one run.
func (t *table) line(values []float64) string {
	var parts []string
	for i, v := range values {
		parts = append(parts, t.columns[i].title+" "+t.columns[i].format(v))
	}
	return strings.Join(parts, ", ")
}

// write prints the medians of all runs, with the minimum and maximum if they differ.
func (t *table) write(w io.Writer) {
	tab := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprint(tab, "")
	for _, server := range t.order {
		fmt.Fprint(tab, "\t", server)
	}
	fmt.Fprintln(tab)
	for i, c := range t.columns {
		fmt.Fprint(tab, c.title)
		for _, server := range t.order {
			fmt.Fprint(tab, "\t", spread(t.values[server][i], c.format))
		}
		fmt.Fprintln(tab)
	}
	tab.Flush()
}

func spread(values []float64, format func(float64) string) string {
	if slices.ContainsFunc(values, math.IsNaN) {
		values = slices.DeleteFunc(slices.Clone(values), math.IsNaN)
	}
	if len(values) == 0 {
		return "-"
	}
	lowest, middle, highest := format(quantile(values, 0)), format(median(values)), format(quantile(values, 1))
	if lowest == highest {
		return middle
	}
	return fmt.Sprintf("%s [%s to %s]", middle, lowest, highest)
}

func median(values []float64) float64 {
	low, high := quantile(values, 0.5), -quantile(negated(values), 0.5)
	if low == high {
		return low
	}
	return (low + high) / 2
}

func negated(values []float64) []float64 {
	list := make([]float64, len(values))
	for i, v := range values {
		list[i] = -v
	}
	return list
}

// quantile returns the given quantile of values, without interpolation.
func quantile(values []float64, share float64) float64 {
	list := slices.Sorted(slices.Values(values))
	return list[int(share*float64(len(list)-1))]
}

func formatSeconds(v float64) string {
	switch {
	case math.IsNaN(v):
		return "-"
	case math.IsInf(v, 1):
		return "not at all"
	case v < 0.0995:
		return fmt.Sprintf("%.0f ms", v*1000)
	case v < 9.95:
		return fmt.Sprintf("%.2f s", v)
	}
	return fmt.Sprintf("%.1f s", v)
}

func formatCount(v float64) string { return fmt.Sprintf("%.0f", v) }

func formatTenth(v float64) string { return fmt.Sprintf("%.1f", v) }

func formatShare(v float64) string {
	if math.IsNaN(v) {
		return "-"
	}
	return fmt.Sprintf("%.1f %%", 100*v)
}

func formatPercent(v float64) string { return fmt.Sprintf("%.2f", 100*v) }
