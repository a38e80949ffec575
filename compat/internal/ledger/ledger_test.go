package ledger

import "testing"

func TestLedgerFindsViolations(t *testing.T) {
	intact := []Stored{{0, 1}, {2, 2}}
	for _, tc := range []struct {
		name    string
		options Options
		events  func(*Ledger)
		content []Stored
		want    Tally
	}{
		{name: "intact", content: intact},
		{name: "stored without an acknowledgement", content: append(intact, Stored{6, 3})},
		{name: "lost", content: intact[:1], want: Tally{Lost: 1}},
		{name: "doubled", content: append(intact, Stored{2, 3}), want: Tally{Doubled: 1}},
		{name: "moved", content: []Stored{{0, 1}, {2, 3}}, want: Tally{Misplaced: 1}},
		{name: "out of order", content: append(intact, Stored{6, 3}, Stored{4, 4}), want: Tally{Misplaced: 1}},
		{name: "overtaken without an acknowledgement", options: Options{MayOvertake: true}, content: append(intact, Stored{6, 3}, Stored{4, 4})},
		{name: "overtaken", options: Options{MayOvertake: true}, content: []Stored{{2, 2}, {0, 1}}, want: Tally{Misplaced: 1}},
		{name: "altered or never sent", content: append(intact, Stored{-1, 3}, Stored{8, 4}), want: Tally{Invented: 2}},
		{name: "refused but stored", events: func(l *Ledger) { l.Refuse(4) }, content: append(intact, Stored{4, 3}), want: Tally{Refused: 1, Invented: 1}},
		{name: "delivered but not stored", events: func(l *Ledger) { l.Deliver(4, false) }, content: intact, want: Tally{Withdrawn: 1}},
		{name: "overwritten", options: Options{Keys: 2}, content: intact[1:]},
		{name: "old value", options: Options{Keys: 2}, content: intact[:1], want: Tally{Lost: 1}},
		{name: "one job done, one lost", options: Options{IsQueue: true}, events: func(l *Ledger) { l.Deliver(0, false) }, want: Tally{Lost: 1}},
		{name: "redelivery on its way", events: func(l *Ledger) { l.Confirm(0); l.Deliver(0, false) }, content: intact, want: Tally{Confirmed: 1}},
		{name: "forgotten", events: func(l *Ledger) { l.Confirm(0); l.Crashed(); l.Deliver(0, false) }, content: intact, want: Tally{Confirmed: 1, Forgotten: 1}},
		{name: "gap skipped", events: func(l *Ledger) { l.Deliver(0, true); l.Deliver(2, true); l.CompareHandled(intact) }, content: intact, want: Tally{Skipped: 1}},
	} {
		// Messages 0 and 2 are acknowledged. The outcome of 4 and 6 is unknown.
		tc.options.Publishers = 2
		l := New(tc.options)
		l.Acknowledge(l.NextID(0), 1)
		l.Acknowledge(l.NextID(0), 2)
		l.NextID(0)
		l.NextID(0)
		if tc.events != nil {
			tc.events(l)
		}
		l.Clone().Compare(nil)
		l.Compare(tc.content)
		if tc.want[Acknowledged] = 2; l.Tally() != tc.want {
			t.Errorf("%s: got %v, want %v", tc.name, l.Tally(), tc.want)
		}
	}
}
