package consumer

import (
	"encoding/json"
	"math/rand/v2"
	"strings"
	"time"

	"shoal/node/pubsub"
	"shoal/streams"
	"shoal/streams/api"
)

// maxUnconfirmed limits the confirmations that wait while the disk hangs. Further acknowledgements get none.
const maxUnconfirmed = 1 << 18

// executeAck executes a message to the reply subject of a delivery.
func (t *turn) executeAck(e *event) {
	if t.push == nil {
		t.activity.last = t.now
	}
	if e.content == nil {
		t.acknowledge(e.delivery, true)
		return
	}
	confirm := true
	switch body := e.body; {
	case body == "" || body == "+ACK" || body == "+OK":
		confirm = t.acknowledge(e.delivery, true)
	case body == "+WPI":
		if m := t.unacked.find(e.seq); m != nil {
			t.await(m, t.now)
		}
	case strings.HasPrefix(body, "-NAK"):
		t.reject(e.delivery, parseDelay(body[len("-NAK"):]))
	case strings.HasPrefix(body, "+TERM"):
		if confirm = t.acknowledge(e.delivery, false); confirm {
			t.adviseDelivery("MSG_TERMINATED", "terminated", e.delivery, strings.TrimSpace(body[len("+TERM"):]))
		}
	case strings.HasPrefix(body, "+NXT"):
		t.acknowledge(e.delivery, true)
		t.executePull(e.reply, body[len("+NXT"):])
		confirm = false
	}
	if confirm && e.reply != "" && t.unconfirmed.Load() < maxUnconfirmed {
		t.confirmations = append(t.confirmations, pubsub.Message{Subject: e.reply})
	}
}

// acknowledge finishes a message, and the earlier ones if the policy says so. It reports false if the message was
// never delivered.
func (t *turn) acknowledge(d delivery, sample bool) bool {
	if d.seq == 0 || d.seq > t.delivered.Stream {
		return false
	}
	t.activity.lastAck = t.now
	if sample && t.config.SampleFrequency != "" && rand.IntN(100) < t.config.SamplePercent() {
		t.sampleAck(d)
	}
	before := len(t.progress.Acked)
	if t.config.AckPolicy != api.AckExplicit {
		t.acknowledgeUpTo(d)
	} else if e := t.unacked.find(d.seq); e != nil {
		t.finish(&t.unacked, e)
		t.raiseFloor()
	} else if e := t.exhausted.find(d.seq); e != nil {
		t.finish(&t.exhausted, e)
	}
	t.activity.acks += uint64(len(t.progress.Acked) - before)
	return true
}

func (t *turn) acknowledgeUpTo(d delivery) {
	for _, list := range t.lists() {
		for e := list.first(); e != nil && e.seq <= d.seq; e = list.first() {
			t.finish(list, e)
		}
	}
	if d.seq > t.ackFloor.Stream {
		t.ackFloor, t.changed = streams.SeqPair{Consumer: min(d.consumerSeq, t.delivered.Consumer), Stream: d.seq}, true
	}
}

// reject schedules the redelivery of a message.
func (t *turn) reject(d delivery, delay time.Duration) {
	e := t.unacked.find(d.seq)
	if e == nil {
		return
	}
	t.adviseDelivery("MSG_NAKED", "nak", d, "")
	if delay > 0 {
		t.await(e, t.now.add(delay-t.ackWait(e)))
	} else if !e.queued {
		e.since = t.now.add(-t.ackWait(e)) // so that it is also overdue after a restart
		t.record(e, false)
		t.queueAgain(e)
	}
}

// parseDelay reads the argument of -NAK. A malformed one means no delay.
func parseDelay(text string) time.Duration {
	var options struct {
		Delay time.Duration `json:"delay"`
	}
	if text = strings.TrimSpace(text); !strings.HasPrefix(text, "{") {
		options.Delay, _ = time.ParseDuration(text)
	} else if json.Unmarshal([]byte(text), &options) != nil {
		return 0
	}
	return options.Delay
}
