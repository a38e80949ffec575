package accountconf

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"

	"shoal/subjects"
)

// Mapper is a compiled mapping.
type Mapper struct {
	from         string
	destinations []destination
}

type destination struct {
	to     *subjects.Transform
	weight int // in percent
}

// Pick maps a subject to a destination that it chooses at random, by weight.
func (m *Mapper) Pick(subject string) string {
	n := 0
	if m.destinations[0].weight < 100 {
		n = rand.IntN(100)
	}
	for _, d := range m.destinations {
		if n < d.weight {
			mapped, _ := d.to.Apply(subject)
			return mapped
		}
		n -= d.weight
	}
	return subject
}

// Results returns every subject that Pick can return.
func (m *Mapper) Results(subject string) []string {
	var all []string
	rest := 100
	for _, d := range m.destinations {
		mapped, _ := d.to.Apply(subject)
		all = append(all, mapped)
		rest -= d.weight
	}
	if rest > 0 {
		all = append(all, subject)
	}
	return all
}

// compile returns the mapping with the destinations for a node of that cluster.
func (m *Mapping) compile(cluster string) (*Mapper, error) {
	if !isPattern(m.Subject) {
		return nil, errors.New("that is not a subject")
	}
	total := make(map[string]int) // the sum of weights per cluster
	compiled := &Mapper{from: m.Subject}
	hasCluster := slices.ContainsFunc(m.Destinations, func(d MappedTo) bool { return d.Cluster == cluster && cluster != "" })
	for _, d := range m.Destinations {
		to, err := subjects.NewTransform(m.Subject, d.Subject)
		if err != nil {
			return nil, err
		}
		if !isPattern(to.Pattern()) {
			return nil, fmt.Errorf("%q is not a subject", d.Subject)
		}
		if d.Weight < 0 || d.Weight > 100 {
			return nil, fmt.Errorf("weight %d must be between 0 and 100", d.Weight)
		}
		if total[d.Cluster] += d.Weight; total[d.Cluster] > 100 {
			return nil, errors.New("the weights add up to more than 100")
		}
		if d.Weight > 0 && (hasCluster && d.Cluster == cluster || !hasCluster && d.Cluster == "") {
			compiled.destinations = append(compiled.destinations, destination{to, d.Weight})
		}
	}
	return compiled, nil
}

// mostSpecific returns a mapping that matches, and if there are several, one with fewer wildcards.
func mostSpecific(x *subjects.Index[*Mapper], subject []byte) *Mapper {
	var r subjects.Result[*Mapper]
	x.Match(subject, &r)
	var best *Mapper
	for _, m := range r.Plain {
		if best == nil || subjects.Covers(best.from, m.from) {
			best = m
		}
	}
	return best
}
