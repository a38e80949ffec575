package main

import "testing"

func TestJudge(t *testing.T) {
	known := parseExceptions("# A comment.\nNo replicas.\n\ts/TestA/cluster\n\ts/TestB\n")
	const clusterFails = "--- FAIL: TestA (1s)\n    --- FAIL: TestA/cluster (1s)\n        --- FAIL: TestA/cluster/get (1s)\n"
	for _, c := range []struct {
		name, id, output string
		ok               bool
		want             outcome
	}{
		{"pass", "s/TestC", "--- PASS: TestC (1s)\n", true, passed},
		{"skip", "s/TestC", "--- SKIP: TestC (0s)\n", true, skipped},
		{"nothing ran", "s/TestC", "PASS\n", true, failed},
		{"timeout", "s/TestA", "panic: test timed out\n", false, failed},
		{"listed test", "s/TestB", "--- FAIL: TestB (1s)\n", false, excepted},
		{"longer name", "s/TestB2", "--- FAIL: TestB2 (1s)\n", false, failed},
		{"listed subtest", "s/TestA", clusterFails, false, excepted},
		{"other subtest", "s/TestA", clusterFails + "    --- FAIL: TestA/single (1s)\n", false, failed},
		{"parent only", "s/TestA", "--- FAIL: TestA (1s)\n", false, failed},
		{"listed but passes", "s/TestA", "--- PASS: TestA (1s)\n", true, stale},
	} {
		if got, _ := known.judge(c.id, c.output, c.ok); got != c.want {
			t.Errorf("%s: %s, want %s", c.name, got, c.want)
		}
	}
}
