package main

import (
	"fmt"
	"math"
	"time"

	"shoal/compat/internal/chaos"
	"shoal/compat/internal/lab"
)

// scenario is one experiment and the columns of its result.
type scenario struct {
	name, description string
	columns           []column
	run               func(c chaos.Contestant) ([]float64, error)
}

func (s *scenario) table() *table { return &table{columns: s.columns} }

var seconds = func(s chaos.Seconds) float64 { return float64(s) }

// lossColumns are the message counts that every fault scenario reports.
var lossColumns = []column{
	{"queue lost", formatCount}, {"queue late", formatCount}, {"duplicated", formatCount},
	{"plain lost", formatCount}, {"plain late", formatCount}, {"duplicated", formatCount},
}

func losses(o *chaos.Outcome) []float64 {
	return []float64{
		float64(o.Queue.Lost), float64(o.Queue.Late), float64(o.Queue.Duplicated),
		float64(o.Plain.Lost), float64(o.Plain.Late), float64(o.Plain.Duplicated),
	}
}

// outage returns a scenario in which some nodes are temporarily unreachable.
func outage(name, about string, run func(chaos.Contestant, chaos.Settings) (chaos.Outcome, error), s chaos.Settings) scenario {
	return scenario{name, about, append([]column{
		{"out of queues", formatSeconds}, {"out of connect_urls", formatSeconds}, {"out of routes", formatSeconds},
		{"healed", formatSeconds}, {"missed until noticed", formatShare}, {"missed later", formatCount},
	}, lossColumns...), func(c chaos.Contestant) ([]float64, error) {
		o, err := run(c, s)
		missed := math.NaN()
		if o.BeforeDetection.Sent > 0 {
			missed = float64(o.BeforeDetection.Lost+o.BeforeDetection.Late) / float64(o.BeforeDetection.Sent)
		}
		return append([]float64{
			seconds(o.OutOfQueues), seconds(o.OutOfURLs), seconds(o.OutOfRoutes), seconds(o.Healed),
			missed, float64(o.AfterDetection.Lost + o.AfterDetection.Late),
		}, losses(&o)...), err
	}}
}

// degraded returns a scenario in which all nodes stay up under bad conditions.
func degraded(name, about string, run func(chaos.Contestant, chaos.Settings) (chaos.Outcome, error), s chaos.Settings) scenario {
	return scenario{name, about, append([]column{
		{"addresses withdrawn", formatCount}, {"routes cut", formatCount}, {"healed", formatSeconds},
	}, lossColumns...), func(c chaos.Contestant) ([]float64, error) {
		o, err := run(c, s)
		return append([]float64{float64(o.Withdrawn), float64(o.Cut), seconds(o.Healed)}, losses(&o)...), err
	}}
}

func all(nodes []*lab.Node) []*lab.Node { return nodes }

func last(nodes []*lab.Node) []*lab.Node { return nodes[len(nodes)-1:] }

// scenarios returns all scenarios.
func scenarios(o options) []scenario {
	s := o.settings
	list := []scenario{
		outage("kill", "one of 4 nodes is killed, and restarted when all peers have detected it", chaos.Kill, s),
		outage("leave", "one of 4 nodes is stopped gracefully and restarted", chaos.Leave, s),
		outage("freeze", "one of 4 nodes is suspended, and resumed when all peers have detected it", chaos.Freeze, s),
		outage("partition", fmt.Sprintf("4 nodes are split into two halves for %v", s.Split), chaos.Partition, s),
	}
	broken := func(name, about string, fault lab.Fault, which func([]*lab.Node) []*lab.Node) {
		list = append(list, degraded(name, about, func(c chaos.Contestant, s chaos.Settings) (chaos.Outcome, error) {
			return chaos.Break(c, s, fault, which)
		}, s))
	}
	for _, percent := range []int{10, 30, 50} {
		broken(fmt.Sprintf("loss%d", percent), fmt.Sprintf("%d %% of all packets between 4 nodes get lost for %v", percent, s.Fault),
			lab.Fault{Loss: float64(percent) / 100}, all)
	}
	broken("udploss30", fmt.Sprintf("30 %% of the UDP packets between 4 nodes get lost for %v", s.Fault),
		lab.Fault{Loss: 0.3, OnlyUDP: true}, all)
	broken("slow", fmt.Sprintf("one of 4 nodes is behind a link with 1 Mbit/s and 100 ms in each direction for %v", s.Fault),
		lab.Fault{Delay: 100 * time.Millisecond, Rate: 125_000}, last)
	list = append(list, degraded("busy", fmt.Sprintf("other processes saturate all CPUs for %v", s.Fault),
		chaos.Busy, s))
	for _, count := range []int{3, 10, o.big} {
		list = append(list, scenario{fmt.Sprintf("join%d", count),
			fmt.Sprintf("%d nodes that know only the first one become a full mesh with interest", count),
			[]column{{"full mesh", formatSeconds}},
			func(c chaos.Contestant) ([]float64, error) {
				took, err := chaos.Join(c, s, count)
				return []float64{seconds(took)}, err
			}})
	}
	list = append(list, scenario{"idle", fmt.Sprintf("resource use of each of %d idle nodes over %v", o.big, s.Fault),
		[]column{{"% of a core", formatPercent}, {"on the busiest node", formatPercent}, {"bytes/s sent", formatCount}, {"MB", formatTenth}},
		func(c chaos.Contestant) ([]float64, error) {
			cost, err := chaos.Idle(c, o.big, s.Fault/2, s.Fault)
			if err != nil {
				return []float64{math.NaN(), math.NaN(), math.NaN(), math.NaN()}, err
			}
			return []float64{median(cost.CPU), quantile(cost.CPU, 1), median(cost.Bytes), median(cost.RSS) / 1e6}, nil
		}})
	return list
}
