package membership

import (
	"log/slog"
	"slices"
	"strings"
	"testing"

	"shoal/throttle"
)

func TestLogAdapter(t *testing.T) {
	log := new(logBuffer)
	var noUDP, missed []string
	l := &logAdapter{
		log: slog.New(slog.NewTextHandler(log, nil)), limit: new(throttle.PerKey),
		noUDP:       func(id string) { noUDP = append(noUDP, id) },
		probeFailed: func(id string) { missed = append(missed, id) },
	}
	out := l.logger()
	out.Print("[DEBUG] memberlist: Stream connection from=1")
	out.Print("[WARN] memberlist: Was able to connect to NX over TCP but UDP probes failed, network may be misconfigured")
	out.Print("[INFO] memberlist: Suspect NY has failed, no acks received")
	out.Print("[ERR] memberlist: Failed to send UDP ping: write udp 10.0.0.1:6222->10.0.0.2:6222: sendto: invalid argument")
	out.Print("[WARN] memberlist: Got ping for unexpected node 'NZ' from=10.0.0.2:6222")
	for range 100 {
		out.Print("[ERR] memberlist: Decrypt packet failed: no installed keys could decrypt the message from=1.2.3.4:5")
	}
	out.Print("[ERR] serf: something\n\t* on several\n\n lines")
	if !slices.Equal(noUDP, []string{"NX"}) || !slices.Equal(missed, []string{"NY"}) || l.refused.Load() != 100 {
		t.Error(noUDP, missed, l.refused.Load())
	}
	got := log.String()
	if strings.Count(got, "\n") != 2 || strings.Contains(got, "repeated") || !strings.Contains(got, "another gossip key") || !strings.Contains(got, "something * on several lines") {
		t.Error(got)
	}
}
