package wiretest

import (
	"fmt"
	"strings"
)

// Routed returns a sequence of route operations: messages and interest changes. Each byte of choices selects
// one part of an operation. pendingReply is the reply subject of an outstanding request, if there is one.
func Routed(choices []byte, pendingReply string) string {
	accounts := []string{"A", "B", "C", "$G", "$SYS", "NEW"}
	subjects := []string{
		"deliver.x", "deliver.orders.of.a.customer.with.a.long.name", "p.tea.eur", "ask", "list.x", "m.x", "told",
		"d.x", "l.x", "a.much.longer.question", "price.in.eur.of.tea", "x", "r", "a.b", "a..b", "$SYS.REQ.USER.INFO",
		"_R_.x", pendingReply, "none", strings.Repeat("long.", 200) + "x",
	}
	interests := append([]string{">", "*", "deliver.>", "p.*.*", "_R_.>", "*.*", "d.>"}, subjects...)
	replies := []string{
		"", "r", "d.x", pendingReply, "_R_.x", "|", "+", "a..b",
		"$JS.ACK.S.C.1.1.1.17.4@ev", "$JS.ACK.S.C.1.1.1.17.4@the.subject.by.which.it.was.published.first",
		"$JS.ACK.S.C.1.1.1.17.4", "$JS.ACK.S.C.1.1.1.17.4@", "$JS.ACK.D.HASH.S.C.1.1.1.17.4.x@ev", "$JS.ACK.D.HASH.S.C.1.1.1.17.4@ev",
		"$JS.ACK.a@b.c@d.1.1.1.17.4@ev", "$JS.ACK.S.C.1.1.1.17@ev", "$JS.ACK........@@", "$JS.ACK.@",
	}
	queues := []string{"", "q", "nobody", "q q", "q nobody other", strings.Repeat("q ", 50) + "q"}
	headers := []string{
		"", "\r\n", "NATS/1.0\r\n\r\n", "NATS/1.0 503\r\n\r\n", "NATS/1.0\r\nA: b\r\n\r\n", "NATS/1.0\r\nNats-Trace-Dest:",
		"NATS/1.0\r\nNats-Trace-Dest: to.x\r\n\r\n", "NATS/1.0\r\nNats-Trace-Dest: a 1 2\nb\r\n\r\n",
		"NATS/1.0\r\nNats-Trace-Dest: deliver.to\r\nNats-Trace-Hop: 1.2\r\nNats-Trace-Only: 1\r\n\r\n",
		"NATS/1.0\r\nNats-Trace-Dest: trace disabled\r\n\r\n", "NATS/1.0\r\ntraceparent: 00-a-b-01\r\n\r\n",
		"NATS/1.0\r\nNats-Request-Info: {}\r\nNats-Trace-Dest: " + pendingReply + "\r\n\r\n",
	}
	payloads := []string{"", "hi", "\r\n", "MSG x 1 2\r\nhi\r\n", strings.Repeat("x", 5000)}

	var b strings.Builder
	pick := func(list []string) string {
		if len(choices) == 0 {
			return list[0]
		}
		c := choices[0]
		choices = choices[1:]
		return list[int(c)%len(list)]
	}
	for len(choices) > 0 {
		switch verb := pick([]string{"RMSG", "HMSG", "LMSG LC", "RS+", "RS-", "LS+ LC", "LS- LC", "RMSG", "HMSG"}); verb {
		case "RS+", "RS-", "LS+ LC", "LS- LC":
			line := verb + " " + pick(accounts) + " " + pick(interests)
			if queue := pick([]string{"", "q", "22"}); queue != "" {
				line += " " + queue
				if strings.Contains(verb, "+") {
					line += " " + pick([]string{"1", "3", "0", "999999999"})
				}
			}
			b.WriteString(line + "\r\n")
		default:
			line := verb + " " + pick(accounts) + " " + pick(subjects)
			reply, queue := pick(replies), pick(queues)
			switch {
			case queue == "" && reply != "":
				line += " " + reply
			case queue != "" && reply != "":
				line += " + " + reply + " " + queue
			case queue != "":
				line += " | " + queue
			}
			header := ""
			if verb != "RMSG" {
				header = pick(headers)
				line += fmt.Sprint(" ", len(header))
			}
			payload := pick(payloads)
			fmt.Fprintf(&b, "%s %d\r\n%s%s\r\n", line, len(header)+len(payload), header, payload)
		}
	}
	return b.String()
}
