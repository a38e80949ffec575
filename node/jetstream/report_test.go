package jetstream

import (
	"testing"
	"testing/synctest"
	"time"
)

// TestReportSurvivesAHang blocks the reporter, as a read from a hung disk would.
func TestReportSurvivesAHang(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &Service{running: t.Context(), started: make(chan struct{}), reporter: reporter{jobs: make(chan func())}}
		s.accounts.Store(&map[string]*account{})
		close(s.started)
		go s.reporter.run(s.running.Done())
		s.reporter.jobs <- func() { time.Sleep(time.Minute) }
		for _, tt := range []struct {
			after, takes time.Duration
			err          error
		}{
			{0, reportTimeout, errReportTimeout},
			{time.Second, 0, errReportTimeout},
			{time.Minute, 0, nil},
		} {
			time.Sleep(tt.after)
			start := time.Now()
			if _, err := s.Report(ReportOptions{}); err != tt.err || time.Since(start) != tt.takes {
				t.Errorf("got %v after %s, want %+v", err, time.Since(start), tt)
			}
		}
	})
}
