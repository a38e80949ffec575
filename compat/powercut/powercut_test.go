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
	if err != nil || total.Violations() > 0 {
		t.Errorf("counters %v, error %v", total, err)
	}
}
