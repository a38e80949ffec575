package main

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"shoal/compat/internal/ledger"
	"shoal/compat/internal/streamload"
)

// fault is a kind of failure.
type fault struct {
	title     string
	diskSize  int64 // 0 if the fault needs no disk of its own
	shoalOnly bool
	// inject runs one round. The server is running before and after it.
	inject func(*trial) error
}

var faults = map[string]fault{
	"power": {title: "power cuts", diskSize: 4 << 30, inject: crashing((*trial).cutPower)},
	"kill":  {title: "kills", inject: crashing((*trial).kill)},
	"full":  {title: "full disks", diskSize: 256 << 20, shoalOnly: true, inject: (*trial).fillDisk},
	"hang":  {title: "hanging disks", diskSize: 4 << 30, shoalOnly: true, inject: (*trial).hangDisk},
}

// loadAWhile starts the load and lets it run for a random time around loadTime.
func (t *trial) loadAWhile() error {
	err := t.startLoad()
	t.sleep(t.loadTime/2 + rand.N(t.loadTime))
	return err
}

// crashing returns a round that ends the load with a crash. Every third round crashes again during the recovery.
func crashing(crash func(*trial) error) func(*trial) error {
	return func(t *trial) error {
		if err := errors.Join(t.loadAWhile(), crash(t)); err != nil {
			return err
		}
		if t.round%3 == 0 {
			if err := t.launch(); err != nil {
				return err
			}
			t.sleep(rand.N(t.startTime))
			if err := crash(t); err != nil {
				return err
			}
		}
		return t.start()
	}
}

// cutPower halts the server just before its disk, because a machine without power cannot react to I/O errors.
func (t *trial) cutPower() error {
	if err := errors.Join(t.disk.CutPower(t.halt), t.kill()); err != nil {
		return err
	}
	return t.disk.RestorePower()
}

// ballast is a stream without a ledger.
const ballast = "BALLAST"

// createBallast creates the stream, with a consumer and a few messages.
func createBallast(c *streamload.Conn) error {
	return errors.Join(c.CreateStream(ballast, `"subjects":["ballast"],"allow_direct":true`), c.CreateConsumer(ballast, consumerName), addBallast(c, 4))
}

func addBallast(c *streamload.Conn, count int) error {
	_, err := c.Publish(streamload.Publishing{Subjects: []string{"ballast"}, Size: 16 << 10, Window: 256, Count: count})
	return err
}

// fillDisk fills the disk under load: with a stream in odd rounds, and with a foreign file in even rounds. Reading,
// acknowledging and deleting must go on, in half of the rounds after a power cut. Publishing must then resume.
func (t *trial) fillDisk() error {
	if err := errors.Join(t.withConn(createBallast), t.loadAWhile()); err != nil {
		return err
	}
	var fillErr error
	before := t.tally()
	err := t.await("refusal", func() bool {
		if t.round%2 == 0 {
			fillErr = t.disk.Fill()
		} else {
			fillErr = t.withConn(func(c *streamload.Conn) error { return addBallast(c, 1000) })
		}
		return t.tally()[ledger.Refused] > before[ledger.Refused]
	})
	if err != nil {
		return errors.Join(err, fillErr)
	}
	t.sleep(t.loadTime)
	if t.round%4 >= 2 {
		if err := errors.Join(t.disk.Sync(), t.cutPower(), t.start()); err != nil {
			return err
		}
	}
	if err := t.audit(); err != nil {
		return err
	}
	if err := t.withConn(consumeBallast); err != nil {
		return fmt.Errorf("acknowledge on a full disk: %w", err)
	}
	if err := errors.Join(t.call("STREAM.MSG.DELETE."+ballast, `{"seq":2,"no_erase":true}`), t.call("STREAM.DELETE."+ballast, ""), t.disk.Free()); err != nil {
		return err
	}
	return t.loadAWhile()
}

// consumeBallast fetches one message and waits for the confirmation of its acknowledgement.
func consumeBallast(c *streamload.Conn) error {
	c.Send("$JS.API.CONSUMER.MSG.NEXT."+ballast+"."+consumerName, 0, nil)
	m, err := c.Next()
	if err == nil && m.Status() == 0 {
		c.Respond(m, 1, []byte("+ACK"))
		m, err = c.Next()
	}
	if err == nil && m.Status() != 0 {
		return fmt.Errorf("%w %v", streamload.ErrResponse, m)
	}
	return err
}

const (
	hangTime = 5 * time.Second
	// maxCoreDelay separates a busy machine from a wait for the disk.
	maxCoreDelay = 2 * time.Second
)

// hangDisk blocks the disk under load. Core messages must flow, nothing may be acknowledged or confirmed, and the
// load must resume afterwards.
func (t *trial) hangDisk() error {
	if err := errors.Join(t.withConn(createBallast), t.loadAWhile()); err != nil {
		return err
	}
	err := t.disk.Hang(func() error {
		t.sleep(time.Second) // lets the responses to earlier writes arrive
		before := t.tally()
		if err := t.withConn(t.probeCore); err != nil {
			return fmt.Errorf("core messages: %w", err)
		}
		if now := t.tally(); now[ledger.Acknowledged] > before[ledger.Acknowledged] || now[ledger.Confirmed] > before[ledger.Confirmed] {
			return errors.New("the server acknowledged a write while its disk hung")
		}
		return nil
	})
	if err != nil {
		return err
	}
	return errors.Join(t.awaitProgress(), t.call("STREAM.DELETE."+ballast, ""))
}

// probeCore times core messages. They are mixed with publishes and API requests on the same connection.
func (t *trial) probeCore(c *streamload.Conn) error {
	const probeToken = 1
	var worst time.Duration
	probes, payload := 0, make([]byte, 16<<10)
	for end := time.Now().Add(hangTime); time.Now().Before(end); probes++ {
		if probes < 200 { // the server has to work through these after the hang
			c.Send("ballast", 0, payload)
			c.Send("$JS.API.STREAM.PURGE."+ballast, 0, nil)
		}
		c.Send("$JS.API.DIRECT.GET."+ballast, 0, []byte(`{"seq":1}`))
		c.Send("$JS.API.CONSUMER.MSG.NEXT."+ballast+"."+consumerName, 0, []byte(`{"no_wait":true}`))
		c.Send(c.Inbox(probeToken), streamload.NoReply, nil)
		began := time.Now()
		for arrived := false; !arrived; {
			m, err := c.Next()
			if err != nil {
				return err
			}
			arrived = m.Token() == probeToken
		}
		worst = max(worst, time.Since(began))
	}
	if worst > maxCoreDelay {
		return fmt.Errorf("one took %v", worst)
	}
	fmt.Fprintf(t.progress, "\n  %d core messages during the hang; the slowest took %v", probes, worst.Round(10*time.Microsecond))
	return nil
}
