package pubsub

import (
	"fmt"
	"net"
	"os"
	"strings"
	"testing"
)

// devNull is a connection whose writes never block.
type devNull struct{ *os.File }

func newDevNull(t testing.TB) devNull {
	f, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { f.Close() })
	return devNull{f}
}

func (devNull) LocalAddr() net.Addr  { return &net.TCPAddr{} }
func (devNull) RemoteAddr() net.Addr { return &net.TCPAddr{} }

// FanOut returns a function that executes one read of a publisher: messages of the given size, each for all
// receivers.
func fanOut(t testing.TB, receivers, size, messages int, sameSID bool) (run func()) {
	b := newBroker(t, Options{})
	null := newDevNull(t)
	for i := range receivers {
		c := newClient(b, null)
		sid := "1"
		if !sameSID {
			sid = fmt.Sprint(1000 + i)
		}
		s := &subscription{session: &c.Session, subject: "subject.of.test", sid: sid}
		c.subs.add(s)
		b.accounts.global.index.Insert(s.subject, "", s)
	}
	return repeatRead(t, newClient(b, null), size, messages)
}

// repeatRead returns a function that executes one read with messages of the given size.
func repeatRead(t testing.TB, publisher *Client, size, messages int) (run func()) {
	publisher.verbose, publisher.pedantic = false, false
	batch := []byte(strings.Repeat(fmt.Sprintf("PUB subject.of.test %d\r\n%s\r\n", size, strings.Repeat("x", size)), messages))
	return func() {
		p := publisher.resume()
		for b := batch; len(b) > 0; {
			k, err := p.parser.Next(b)
			if err != nil || k == 0 {
				t.Fatalf("parse: %d, %v", k, err)
			}
			if err := publisher.handle(p, &p.parser.Op); err != nil {
				t.Fatal(err)
			}
			b = b[k:]
		}
		publisher.finish(p)
	}
}

func TestPublishDoesNotAllocate(t *testing.T) {
	if raceEnabled {
		t.Skip("the race detector empties pools")
	}
	for _, receivers := range []int{1, 100} {
		for _, size := range []int{16, 1024} {
			for _, sameSID := range []bool{true, false} {
				t.Run(fmt.Sprintf("%d receivers, %d bytes, same sid %v", receivers, size, sameSID), func(t *testing.T) {
					run := fanOut(t, receivers, size, 10, sameSID)
					run()
					run()
					if got := testing.AllocsPerRun(100, run); got >= 1 {
						t.Errorf("%v allocations per batch of 10 messages", got)
					}
				})
			}
		}
	}
}

func BenchmarkPublish(b *testing.B) {
	const messages = 100
	for _, receivers := range []int{1, 10, 100} {
		for _, sameSID := range []bool{true, false} {
			b.Run(fmt.Sprintf("receivers=%d/sameSID=%v", receivers, sameSID), func(b *testing.B) {
				run := fanOut(b, receivers, 128, messages, sameSID)
				b.ReportAllocs()
				for range b.N {
					run()
				}
				b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*messages*receivers), "ns/delivery")
			})
		}
	}
}
