package jetstream_test

import (
	"fmt"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"shoal/node"
	"shoal/node/pubsub"
	"shoal/streams/api"
	"shoal/wire/wiretest"
)

// meetNATSServer opens a route as a nats-server with JetStream.
func (s *server) meetNATSServer() net.Conn {
	nc, err := net.Dial("tcp", s.ClusterAddr().String())
	check(s.t, err)
	s.t.Cleanup(func() { nc.Close() })
	fmt.Fprint(nc, `CONNECT {"cluster":"c"}`+"\r\n"+
		`INFO {"server_id":"N","server_name":"n","cluster":"c","host":"127.0.0.1","port":1,"jetstream":true}`+"\r\nPONG\r\n")
	return nc
}

func TestServerWithoutStreamsGivesWayForGood(t *testing.T) {
	t.Parallel()
	s := startServer(t, inCluster("a", nil))
	s.connect("").await("INFO", `"streams":0`)
	s.meetNATSServer()
	s.waitForLog("runs without streams: n has JetStream enabled too")
}

func TestStreamsPauseDuringConflict(t *testing.T) {
	t.Parallel()
	original, copied := t.TempDir(), t.TempDir()
	storeIn := func(dir string) func(*node.Options) {
		return func(o *node.Options) { o.JetStream.FS, o.JetStream.StoreDir = nil, dir }
	}
	s := startServer(t, inCluster("a", nil), storeIn(original))
	c := s.connect("")
	c.await("INFO", `"streams":0`)
	c.create("S", "")
	check(t, os.CopyFS(copied, os.DirFS(original))) // the store is idle
	awaitPause := func(text string) {
		s.waitForLog(text)
		wiretest.Eventually(t, "nothing answers", func() bool {
			return len(s.JetStream().Warnings()) == 1 && !s.JetStream().Has(pubsub.GlobalAccount, "", "")
		})
	}

	route := s.meetNATSServer()
	awaitPause("paused while n is connected with JetStream")
	c.ask("S.a", "", "Status=503")
	route.Close()
	c.store("S.a", "", 1)

	twin := startServer(t, inCluster("b", s), storeIn(copied))
	awaitPause("paused while b is connected, because two servers have the same store identity")
	twin.waitForLog("paused while a is connected")
	twin.stop()
	wiretest.Eventually(t, "the route is gone", func() bool { return len(s.Mesh().Peers()) == 0 })
	c.store("S.a", "", 2)
}

func TestLeaderReportsMissingAccount(t *testing.T) {
	t.Parallel()
	s := startServer(t, inCluster("a", nil))
	s.connect("").await("INFO", `"streams":0`)
	config := &api.StreamConfig{Name: "S", Subjects: []string{"s"}, Replicas: 1}
	if _, _, err := s.JetStream().Cluster().Create(t.Context(), "ELSEWHERE", config, time.Time{}); err != nil {
		t.Fatal(err)
	}
	const want = "The account ELSEWHERE has no jetstream key on this server"
	s.waitForLog(want)
	if got := s.JetStream().Warnings(); len(got) != 1 || !strings.HasPrefix(got[0], want) {
		t.Errorf("the warnings are %q", got)
	}
}
