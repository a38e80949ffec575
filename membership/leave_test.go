package membership

import (
	"bytes"
	"context"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/serf/serf"
)

func TestCrashAndLeave(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, newNetwork(), 4)
	waitConverged(t, nodes)
	if err := nodes[3].Leave(context.Background()); err != nil {
		t.Error(err)
	}
	waitLiveness(t, nodes[:3], nodes[3], Left)
	nodes[3].kill()
	nodes[2].kill()
	waitLiveness(t, nodes[:2], nodes[2], Failed)
	waitLiveness(t, nodes[:2], nodes[3], Left)
	if err := nodes[0].Forget(context.Background(), nodes[1].o.ID); err == nil {
		t.Error("a live member was forgotten")
	}
	if err := nodes[0].Forget(context.Background(), nodes[2].o.ID); err != nil {
		t.Error(err)
	}
	waitLiveness(t, nodes[:2], nodes[2], Left)
}

// TestLeaveWithLostMessage drops all copies of one of the two leave messages. The member must still count as
// left, not as failed.
func TestLeaveWithLostMessage(t *testing.T) {
	for lost, mark := range map[string]string{"serf's": "Prune", "memberlist's": "From"} {
		t.Run(lost, func(t *testing.T) {
			t.Parallel()
			nw := newNetwork()
			nodes := startCluster(t, nw, 3)
			waitConverged(t, nodes)
			rest, gone := nodes[:2], nodes[2]
			nw.set(func(nw *network) {
				nw.noTCP = true // a full sync would replace the lost message
				nw.drops = func(packet []byte) bool {
					return bytes.Contains(packet, []byte(mark)) && bytes.Contains(packet, []byte(gone.o.ID))
				}
			})
			if err := gone.Leave(t.Context()); err != nil {
				t.Fatal(err)
			}
			eventually(t, "one leave message has arrived", func() string {
				for _, n := range rest {
					for _, m := range n.serf.Members() {
						if m.Name == gone.o.ID && m.Status == serf.StatusAlive {
							return n.o.Name + " has received no leave message"
						}
					}
				}
				return ""
			})
			gone.kill()
			nw.set(func(nw *network) { nw.drops = nil })
			eventually(t, "it has left", func() string {
				for _, n := range rest {
					switch m, _ := n.Member(gone.o.ID); m.Liveness {
					case Failed:
						t.Fatalf("%s thinks that it has failed", n.o.Name)
					case Left:
					default:
						return n.o.Name
					}
				}
				return ""
			})
		})
	}
}

// TestAllLeaveAtOnce checks that Leave does not wait when no member remains to receive the leave message.
func TestAllLeaveAtOnce(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, newNetwork(), 4)
	waitConverged(t, nodes)
	nodes[3].kill()
	waitLiveness(t, nodes[:3], nodes[3], Failed)
	var all sync.WaitGroup
	began := time.Now()
	for _, n := range nodes[:3] {
		n.conf.BroadcastTimeout, n.timing.leavePropagate = testTimeout, testTimeout
		all.Go(func() {
			if err := n.Leave(context.Background()); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	if took := time.Since(began); took > testTimeout/2 {
		t.Errorf("took %v", took)
	}
}

// TestLeaveSkipsNotifiedMembers checks that Leave does not wait when all other members were notified outside
// gossip.
func TestLeaveSkipsNotifiedMembers(t *testing.T) {
	t.Parallel()
	nodes := startCluster(t, newNetwork(), 4)
	waitConverged(t, nodes)
	var notified []string
	for _, n := range nodes[:3] {
		notified = append(notified, n.o.ID)
	}
	gone := nodes[3]
	eventually(t, "a member that was not notified is found", func() string {
		if !gone.hasUnnotified(notified[1:]) {
			return "none found"
		}
		return ""
	})
	gone.timing.leavePropagate = testTimeout
	began := time.Now()
	if err := gone.Leave(t.Context(), notified...); err != nil {
		t.Error(err)
	}
	if took := time.Since(began); took > testTimeout/2 {
		t.Errorf("took %v", took)
	}
	waitLiveness(t, nodes[:3], gone, Left)
}
