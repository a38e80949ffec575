package main

import (
	"io"
	"testing"
	"time"

	"shoal/compat/internal/broker"
)

func TestKillsUnderLoad(t *testing.T) {
	broker.UseBuildDir(t.TempDir())
	kills := &trial{candidate: shoal, ctx: t.Context(), dir: t.TempDir(), loadTime: 200 * time.Millisecond, progress: io.Discard}
	total, err := kills.run(faults["kill"].inject, 4)
	if err != nil || total.violations() > 0 {
		t.Errorf("counters %v, error %v", total, err)
	}
}

func TestLedgerFindsViolations(t *testing.T) {
	intact := []stored{{0, 1}, {2, 2}}
	for _, tc := range []struct {
		name     string
		workload workload
		events   func(*ledger)
		content  []stored
		want     tally
	}{
		{name: "intact", content: intact},
		{name: "stored without an acknowledgement", content: append(intact, stored{6, 3})},
		{name: "lost", content: intact[:1], want: tally{lost: 1}},
		{name: "doubled", content: append(intact, stored{2, 3}), want: tally{doubled: 1}},
		{name: "moved", content: []stored{{0, 1}, {2, 3}}, want: tally{misplaced: 1}},
		{name: "out of order", content: append(intact, stored{6, 3}, stored{4, 4}), want: tally{misplaced: 1}},
		{name: "altered or never sent", content: append(intact, stored{-1, 3}, stored{8, 4}), want: tally{invented: 2}},
		{name: "refused but stored", events: func(l *ledger) { l.refuse(4) }, content: append(intact, stored{4, 3}), want: tally{refused: 1, invented: 1}},
		{name: "delivered but not stored", events: func(l *ledger) { l.deliver(4, false) }, content: intact, want: tally{withdrawn: 1}},
		{name: "overwritten", workload: workload{keys: 2}, content: intact[1:]},
		{name: "old value", workload: workload{keys: 2}, content: intact[:1], want: tally{lost: 1}},
		{name: "one job done, one lost", workload: workload{isQueue: true}, events: func(l *ledger) { l.deliver(0, false) }, want: tally{lost: 1}},
		{name: "redelivery on its way", events: func(l *ledger) { l.confirm(0); l.deliver(0, false) }, content: intact, want: tally{confirmed: 1}},
		{name: "forgotten", events: func(l *ledger) { l.confirm(0); l.crashed(); l.deliver(0, false) }, content: intact, want: tally{confirmed: 1, forgotten: 1}},
		{name: "gap skipped", events: func(l *ledger) { l.deliver(0, true); l.deliver(2, true); l.compareHandled(intact) }, content: intact, want: tally{skipped: 1}},
	} {
		// Messages 0 and 2 are acknowledged. The outcome of 4 and 6 is unknown.
		l := &ledger{workload: tc.workload}
		l.acknowledge(l.nextID(0), 1)
		l.acknowledge(l.nextID(0), 2)
		l.nextID(0)
		l.nextID(0)
		if tc.events != nil {
			tc.events(l)
		}
		l.compare(tc.content)
		if tc.want[acknowledged] = 2; l.tally() != tc.want {
			t.Errorf("%s: got %v, want %v", tc.name, l.tally(), tc.want)
		}
	}
}

func TestVolumeRefusesOtherFileSystems(t *testing.T) {
	v := volume{image: "/no.img", dir: t.TempDir()}
	if root, err := v.open(); err == nil {
		root.Close()
		t.Error("a directory of the machine was taken for the volume")
	}
}
