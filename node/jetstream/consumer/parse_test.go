package consumer

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"shoal/streams/api"
)

type hubHost struct{ Host }

func (hubHost) Domain() (string, bool) { return "hub", false }

func TestSplitReply(t *testing.T) {
	a := new(Pool).NewAccount("$G", hubHost{})
	for subject, want := range map[string]string{
		"$JS.ACK.S.C.1.2.3.4.5":                "S C 1.2.3.4.5",
		"$JS.ACK.hub.szMpdrwD.S.C.1.2.3.4.5":   "S C 1.2.3.4.5",
		"$JS.ACK.hub.szMpdrwD.S.C.1.2.3.4.5.x": "S C 1.2.3.4.5.x",
		"$JS.FC.S.C.id":                        "S C id",
		"$JS.FC.hub.szMpdrwD.S.C.id":           "S C id",
		"$JS.ACK._.szMpdrwD.S.C.1.2.3.4.5":     "  ",
		"$JS.ACK.hub.otherAcc.S.C.1.2.3.4.5":   "  ",
		"$JS.ACK.S.C.1.2.3.4":                  "  ",
		"S.C.id":                               "  ",
	} {
		stream, consumer, rest := a.SplitReply([]byte(subject))
		if got := fmt.Sprintf("%s %s %s", stream, consumer, rest); got != want {
			t.Errorf("%s: got %q, want %q", subject, got, want)
		}
	}
}

func TestParseDelay(t *testing.T) {
	for text, want := range map[string]time.Duration{"": 0, " 5s": 5 * time.Second, ` {"delay":7}`: 7, "{": 0, "soon": 0} {
		if got := parseDelay(text); got != want {
			t.Errorf("%q: got %v, want %v", text, got, want)
		}
	}
}

func FuzzAck(f *testing.F) {
	f.Add([]byte("$JS.ACK.S.C.1.2.3.4.5"), `{"delay":5}`)
	f.Add([]byte("$JS.ACK.hub.szMpdrwD.S.C.1.18446744073709551616.3.4.5"), "5s")
	a := new(Pool).NewAccount("$G", hubHost{})
	f.Fuzz(func(t *testing.T, subject []byte, delay string) {
		if d := parseDelay(delay); d > 0 && instant(1e18).add(d) <= 1e18 {
			t.Fatalf("%v overflows", d)
		}
		_, _, rest := a.SplitReply(subject)
		if d, ok := parseDelivery(rest); ok {
			if seq, err := strconv.ParseUint("0"+strings.Split(string(rest), ".")[1], 10, 64); err != nil || seq != d.seq {
				t.Fatalf("got %d, want %d (%v)", d.seq, seq, err)
			}
		}
	})
}

func FuzzRequest(f *testing.F) {
	f.Add("5")
	f.Add(`{"batch":5,"expires":10,"idle_heartbeat":5,"max_bytes":9,"no_wait":true,"group":"g","min_pending":1,"priority":1,"id":""}`)
	config := &api.ConsumerConfig{MaxRequestBatch: 9, PriorityPolicy: api.PriorityOverflow, PriorityGroups: []string{"g"}}
	f.Fuzz(func(t *testing.T, body string) {
		var line string
		if r, err := parseRequest(body); err != nil {
			line = err.Error()
		} else {
			line = r.check(config)
		}
		if header := status(line); bytes.Count(header, []byte("\n")) != 2 {
			t.Fatalf("the request breaks the status line: %q", header)
		}
	})
}
