package upgrade

import (
	"encoding/json"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.uber.org/goleak"

	"shoal/command/systemd"
	"shoal/node/handover"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestHangingProgramIsKilled(t *testing.T) {
	path := filepath.Join(t.TempDir(), "hangs")
	if err := os.WriteFile(path, []byte("#!/bin/sh\nexec sleep 60"), 0o700); err != nil {
		t.Fatal(err)
	}
	p := NewProcess(nil, &systemd.Notifier{}, slog.New(slog.DiscardHandler))
	defer p.Close(nil)
	s, err := p.Start(path)
	if err != nil {
		t.Fatal(err)
	}
	pid := s.child.Pid
	s.timeout = 10 * time.Millisecond
	if err := s.Abort(s.Prepare(t.Context(), Secrets{}, Offer{})); err == nil || !strings.Contains(err.Error(), "hangs: no answer within 10ms") {
		t.Errorf("got %v", err)
	}
	if syscall.Kill(pid, 0) == nil {
		t.Error("the process still exists")
	}
}

func TestFiguresTravel(t *testing.T) {
	var sent, got summary
	const text = `{"Attempts": 2, "Result": {"action": "upgraded", "pid": 7, "pause": 5}, "Figures": {"Sequence": 3, "Monitor": {
		"Samples": [{"t": 1, "in_msgs": 2, "out_msgs": 3, "in_bytes": 4, "out_bytes": 5}], "Routes": {"4": {"Msgs": 1, "Bytes": 2}},
		"Subjects": [{"account": "A", "subject": "a", "msgs": 1, "subs": 2}], "Requests": {"/": 1}}}}`
	if err := json.Unmarshal([]byte(text), &sent); err != nil {
		t.Fatal(err)
	}
	if err := handover.Unmarshal(handover.Marshal(&sent), &got); err != nil || !reflect.DeepEqual(got, sent) {
		t.Errorf("got %+v, %v, want %+v", got, err, sent)
	}
}
