package main

import (
	"fmt"
	"strconv"
	"strings"
)

// target holds the desired (goal) and required (floor) values of a shoal/nats-server ratio. Zero means no
// such value.
type target struct {
	goal, floor float64
}

// kind says what a row measures besides the server's CPU time.
type kind int

const (
	flood      kind = iota // throughput at the maximum rate
	paced                  // latency at a fixed rate
	closedLoop             // throughput and latency of closed-loop request/reply
	memory                 // bytes of RSS per connection or subscription
	announce               // time until a new node knows all subscriptions
)

// scenario is one row of the table.
type scenario struct {
	name  string
	kind  kind
	quick bool
	unit  string   // the counted item, such as "msg"
	args  []string // for the load generator, mode first
	nodes int      // size of the mesh; 0 for a single server
	subs  int      // number of subscriptions in an announce row
	// config is the text of the servers' config file, if any.
	config string
	// tls enables TLS for clients, with a generated certificate.
	tls bool
	// size is the payload size. The headline covers rows that deliver 16 B to 1 KiB.
	size int
	// checked is true if the measured run checks every message. Other rows get an extra run in verify mode.
	checked bool

	rate, cpu, p50, p99, bytes, ms target
}

// fresh reports whether each run needs new servers. Such rows do not measure throughput.
func (s scenario) fresh() bool { return s.kind == memory || s.kind == announce }

// headline reports whether the row is part of the geometric mean, which covers only single servers.
func (s scenario) headline() bool {
	return !s.fresh() && s.nodes == 0 && s.config == "" && !s.tls && s.size >= 16 && s.size <= 1024 && s.name != publishOnly
}

// verifyArgs are the arguments of the run that checks every message; nil for
// rows that check while measuring.
func (s scenario) verifyArgs() []string {
	if s.checked || s.name == publishOnly {
		return nil
	}
	return append([]string{"verify"}, s.args[1:]...)
}

const publishOnly = "publish only, 16 B"

// defaultTarget applies to rows without a specific target: a single server may use at most 0.80 of
// nats-server's CPU time.
var defaultTarget = target{floor: 0.80}

func pubsub(name string, size int, rate, cpu target, args ...string) scenario {
	return scenario{
		name: name, kind: flood, unit: "msg", size: size, rate: rate, cpu: cpu,
		args: append([]string{"flood", "--size", strconv.Itoa(size)}, args...),
	}
}

func atRate(name string, size int, cpu target, args ...string) scenario {
	return scenario{
		name: name, kind: paced, unit: "msg", size: size, cpu: cpu, checked: true,
		args: append([]string{"paced", "--size", strconv.Itoa(size)}, args...),
	}
}

func requests(name string, size int, hasTargets bool, args ...string) scenario {
	s := scenario{
		name: name, kind: closedLoop, unit: "req", size: size, checked: true, cpu: defaultTarget,
		args: append([]string{"request", "--size", strconv.Itoa(size)}, args...),
	}
	if hasTargets {
		s.rate, s.cpu, s.p50, s.p99 = target{2, 1.3}, target{0.45, 0.65}, target{0.5, 0.75}, target{1.0, 1.1}
	}
	return s
}

// across runs s on a full mesh. Publishers and requesters use the first node, and subscribers and responders
// are spread over the others. defaultTarget does not apply.
func across(nodes int, s scenario) scenario {
	s.nodes = nodes
	if s.cpu == defaultTarget {
		s.cpu = target{}
	}
	return s
}

func inQuick(s scenario) scenario {
	s.quick = true
	return s
}

// withTLS enables TLS for the clients of s.
func withTLS(s scenario) scenario {
	s.tls = true
	s.args = append(s.args, "--tls")
	return s
}

// withPermissions gives the clients 20 publish rules and 20 subscribe rules, of which only the last matches.
// Compare the row with its unrestricted version to see the cost.
func withPermissions(s scenario) scenario {
	var list strings.Builder
	for i := range 19 {
		fmt.Fprintf(&list, "%q, ", fmt.Sprintf("app%d.*.events.>", i))
	}
	list.WriteString(`"bench.>"`)
	s.config = fmt.Sprintf(`authorization {
  users = [
    {
      user: bench, password: bench
      permissions: { publish: { allow: [%s] }, subscribe: { allow: [%s] } }
    }
  ]
}
no_auth_user: bench
`, &list, &list)
	return s
}

// scenarios lists all rows with the project's performance targets.
var scenarios = []scenario{
	inQuick(pubsub("1:1, 16 B", 16, target{6, 3}, target{0.15, 0.30})),
	pubsub("1:1, 128 B", 128, target{4, 2.5}, target{0.20, 0.35}),
	inQuick(pubsub("1:1, 1 KiB", 1024, target{1.6, 1.3}, target{0.45, 0.60})),
	pubsub("1:1, 16 KiB", 16384, target{1.7, 1.2}, target{0.50, 0.75}),
	pubsub(publishOnly, 16, target{}, defaultTarget, "--subs", "0"),
	pubsub("fan-out 1:10, 128 B", 128, target{8, 4}, target{0.12, 0.25}, "--subs", "10"),
	inQuick(pubsub("fan-out 1:100, 128 B", 128, target{8, 4}, target{0.12, 0.25}, "--subs", "100")),
	pubsub("fan-out 1:100, 128 B, all sids different", 128, target{3.5, 2.5}, target{0.25, 0.40}, "--subs", "100", "--diffsids"),
	pubsub("fan-out 1:1000, 128 B", 128, target{8, 4}, target{0.10, 0.25}, "--subs", "1000"),
	pubsub("fan-out 1:100, 16 KiB", 16384, target{1.5, 1.2}, target{0.50, 0.75}, "--subs", "100"),
	pubsub("10:1, 128 B", 128, target{4, 2.5}, target{0.25, 0.40}, "--pubs", "10"),
	pubsub("10:10, 128 B", 128, target{4, 2.5}, target{0.25, 0.40}, "--pubs", "10", "--subs", "10"),
	inQuick(pubsub("queue group of 10, 128 B", 128, target{3, 2}, target{0.25, 0.40}, "--subs", "10", "--queue")),
	pubsub("50,000 subjects, 16 B", 16, target{3, 2}, target{0.30, 0.50}, "--subjects", "50000", "--random"),
	pubsub("wildcard mix, 100k subscriptions, 128 B", 128, target{}, defaultTarget, "--background", "100000", "--subjects", "5000", "--random"),
	inQuick(atRate("paced 10k/s, single messages, 16 B", 16, target{0.40, 0.60}, "--rate", "10000")),
	atRate("20 publishers to 1, paced 20k/s, 128 B", 128, target{0.65, 1.0}, "--pubs", "20", "--rate", "20000"),
	atRate("cold subjects, each once, paced 10k/s, 16 B", 16, defaultTarget, "--subjects", "100000", "--literal", "--rate", "10000"),
	atRate("latency 1:1 at 5k/s, 128 B", 128, defaultTarget, "--rate", "5000"),
	inQuick(requests("request/reply, 1 in flight, 16 B", 16, true)),
	withPermissions(pubsub("1:1, 128 B, 20 permissions", 128, target{}, defaultTarget)),
	withPermissions(pubsub("fan-out 1:10, 128 B, 20 permissions", 128, target{}, defaultTarget, "--subs", "10")),
	withPermissions(pubsub("5,000 subjects, 16 B, 20 permissions", 16, target{}, defaultTarget, "--subjects", "5000", "--random")),
	withTLS(pubsub("1:1, 128 B, TLS", 128, target{2, 1.5}, target{0.30, 0.60})),
	withTLS(pubsub("1:1, 1 KiB, TLS", 1024, target{2, 1.5}, target{0.30, 0.60})),
	withTLS(pubsub("fan-out 1:10, 128 B, TLS", 128, target{2, 1.5}, target{0.30, 0.60}, "--subs", "10")),
	withTLS(pubsub("10:1, 128 B, TLS", 128, target{2, 1.5}, target{0.30, 0.60}, "--pubs", "10")),
	pubsub("5,000 subjects, 16 B", 16, target{}, defaultTarget, "--subjects", "5000", "--random"),
	requests("request/reply, 8 in flight, 16 B", 16, false, "--conns", "8", "--responders", "2"),
	requests("request/reply, 64 in flight, 128 B", 128, true, "--conns", "64", "--responders", "4"),
	openLoop("request/reply, open loop 2k/s, 128 B", 128, "--conns", "8", "--responders", "2", "--rate", "2000"),
	{
		name: "10k idle connections", kind: memory, unit: "conn", bytes: target{0.10, 0.20}, checked: true,
		args: []string{"idle", "--n", "10000", "--settle", "6"},
	},
	{
		name: "1M subscriptions", kind: memory, unit: "sub", bytes: target{0.30, 0.40}, checked: true,
		args: []string{"subs", "--n", "1000000", "--settle", "3"},
	},
	{
		name: "1M subscriptions, a fifth wildcards", kind: memory, unit: "sub", bytes: target{0.30, 0.40}, checked: true,
		args: []string{"subs", "--n", "1000000", "--mix", "--settle", "3"},
	},
	inQuick(across(2, pubsub("relay, 2 nodes, 128 B", 128, target{3, 3}, target{0.4, 0.4}))),
	across(3, pubsub("mesh fan-out, 3 nodes, 128 B", 128, target{}, target{}, "--subs", "20")),
	across(2, atRate("relay latency at 5k/s, 2 nodes, 128 B", 128, target{}, "--rate", "5000")),
	across(2, requests("request/reply over 2 nodes, 1 in flight, 128 B", 128, false)),
	across(2, requests("request/reply over 2 nodes, 64 in flight, 128 B", 128, false, "--conns", "64", "--responders", "4")),
	{
		name: "100k subscriptions announced", kind: announce, unit: "sub", ms: target{1.5, 1.5}, checked: true,
		nodes: 2, subs: 100_000,
	},
}

// openLoop returns a paced row for request/reply.
func openLoop(name string, size int, args ...string) scenario {
	s := requests(name, size, false, args...)
	s.kind = paced
	return s
}
