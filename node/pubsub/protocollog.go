package pubsub

import (
	"encoding/json"
	"fmt"
	"math"

	"shoal/wire"
)

// logReceived logs an incoming operation.
func (c *Session) logReceived(op *wire.Op) { c.logOp("<<-", op) }

// logSent logs the operations in b, which is about to be sent.
func (c *Session) logSent(b []byte) {
	p := wire.Parser{Role: wire.FromServer, Headers: true, MaxControlLine: math.MaxInt - 1}
	if c.isRoute {
		p.Role = wire.FromRoute
	}
	for len(b) > 0 {
		n, err := p.Next(b)
		if err != nil || n == 0 {
			return
		}
		c.logOp("->>", &p.Op)
		b = b[n:]
	}
}

func (c *Session) logOp(direction string, op *wire.Op) {
	arg := op.Arg
	if op.Verb == wire.Connect {
		// Secrets must not reach the log, and invalid JSON may contain one.
		o := wire.DefaultConnect
		arg = []byte("[REDACTED]")
		if o.Merge(op.Arg) == nil {
			if text, err := json.Marshal(o.Redacted()); err == nil {
				arg = text
			}
		}
	}
	line := op.Verb.String()
	if len(arg) > 0 {
		line += " " + string(arg)
	}
	c.Log(LevelTrace, fmt.Sprintf("%s [%s]", direction, line))
	if op.SizeText != nil {
		payload := op.Payload
		ellipsis := ""
		if limit := c.broker.options().MaxTracedPayload; limit > 0 && len(payload) > limit {
			payload, ellipsis = payload[:limit], "..."
		}
		c.Log(LevelTrace, fmt.Sprintf("%s MSG_PAYLOAD: [%q]%s", direction, payload, ellipsis))
	}
}
