package main

import (
	"strings"
	"testing"
)

func TestStreamReport(t *testing.T) {
	rate := figure{perSecond, target{2, 1.2}, target{50, 25}}
	duration := figure{unit: "ms", lazy: target{0.5, 1}}
	type values = map[string][]float64
	for _, tc := range []struct {
		figure figure
		values values
		text   string
		status int
	}{
		{rate, values{shoalServer: {300}, lazyServer: {100}, alwaysServer: {10}}, "50, 25: ok", exitOK},
		{rate, values{shoalServer: {300}, lazyServer: {100}, alwaysServer: {20}}, "50, 25: MISS", exitMissed},
		{rate, values{shoalServer: {300}}, "300", exitOK},
		{duration, values{shoalServer: {1, 1, 9}, lazyServer: {4, 4, 4}}, "0.5, 1: goal", exitOK},
		{duration, values{shoalServer: {5}, lazyServer: {4}}, "1.25x", exitMissed},
	} {
		report := streamReport{results: []streamResult{{Unit: tc.figure.unit, Values: tc.values, figure: tc.figure}}}
		var text strings.Builder
		if err := report.write(&text); err != nil {
			t.Fatal(err)
		}
		if status, _ := report.verdict(); status != tc.status || !strings.Contains(text.String(), tc.text) {
			t.Errorf("got status %d, want %d and %q in:%s", status, tc.status, tc.text, &text)
		}
	}
}
