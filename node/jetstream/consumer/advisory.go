package consumer

import "time"

const (
	advisoryPrefix = "$JS.EVENT.ADVISORY.CONSUMER."
	ackMetric      = "$JS.EVENT.METRIC.CONSUMER.ACK"
)

// fields is the body of an advisory or a metric.
type fields map[string]any

func (t *turn) publishEvent(subject, kind string, body func() fields) {
	t.account.host.Event(subject+"."+t.stream.Name()+"."+t.name, kind, func() any {
		t.out.Flush() // the host takes locks
		f := body()
		f["stream"], f["consumer"] = t.stream.Name(), t.name
		return f
	})
}

func (t *turn) advise(event, kind string, f fields) {
	t.publishEvent(advisoryPrefix+event, "advisory.v1."+kind, func() fields { return f })
}

func (t *turn) adviseDelivery(event, kind string, d delivery, reason string) {
	t.publishEvent(advisoryPrefix+event, "advisory.v1."+kind, func() fields {
		f := fields{"stream_seq": d.seq, "deliveries": d.count}
		if d.consumerSeq != 0 {
			f["consumer_seq"] = d.consumerSeq
		}
		if reason != "" {
			f["reason"] = reason
		}
		return f
	})
}

func (t *turn) advisePause() {
	var until time.Time
	if t.config.PauseUntil != nil {
		until = *t.config.PauseUntil
	}
	t.advise("PAUSE", "consumer_pause", fields{"paused": t.paused, "pause_until": until})
}

func (t *turn) sampleAck(d delivery) {
	if e := t.unacked.find(d.seq); e != nil {
		t.publishEvent(ackMetric, "metric.v1.consumer_ack", func() fields {
			return fields{"stream_seq": d.seq, "consumer_seq": d.consumerSeq, "deliveries": d.count, "ack_time": max(t.now-e.since, 0)}
		})
	}
}
