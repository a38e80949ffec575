package screenshots

import (
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net/http"
)

// now is the time of the sample data, in Unix milliseconds.
const now, minute = 1_790_000_000_000, 60_000

type object = map[string]any

// cluster is the number of servers in the sample data. Those with more than three have problems.
type cluster int

func (c cluster) name(i int) string { return fmt.Sprint("shoal-", i%int(c)+1) }

// handler serves the dashboard's files with the sample data.
func (c cluster) handler(loggedIn bool) http.Handler {
	const files = "../../node/monitor/dashboard/"
	mux := http.NewServeMux()
	mux.Handle("/", http.FileServer(http.Dir(files)))
	mux.Handle("/dashboard/", http.FileServer(http.Dir(files+"..")))
	details := c.connection(0)
	details["subscribed"] = []object{{"subject": "orders.*", "queue": "billing", "msgs": 8120000}, {"subject": "prices.eur", "queue": "", "msgs": 5210}}
	earlier := c.connection(1)
	earlier["stop"], earlier["reason"] = now-42*minute, "Slow Consumer (Pending Bytes)"
	details["earlier"] = []object{earlier}
	messages := []object{
		{"subject": "orders.paid", "seq": 912, "time": now, "size": 35, "data": `{"id":4711,"total":49.90,"items":3}`, "headers": object{"Nats-Msg-Id": "4711"}},
		{"subject": "orders.scan", "seq": 911, "time": now - minute, "size": 4, "base64": "iVBORw=="},
	}
	for path, v := range map[string]any{
		"events":        c.overview(),
		"connections":   object{"total": 420 * c, "silent": []string{}, "connections": []object{c.connection(0), c.connection(1), c.connection(2)}},
		"streams.json":  []object{c.streams()},
		"do/session":    object{"allowed": loggedIn, "accounts": []string{"$G"}},
		"do/connection": details,
		"do/messages":   object{"subjects": []string{"orders.*"}, "messages": messages},
		"do/watch":      object{"messages": []object{{"subject": "orders.new", "reply": "_INBOX.7", "time": now, "size": 5, "data": "hello"}}},
	} {
		mux.HandleFunc("/dashboard/"+path, func(w http.ResponseWriter, r *http.Request) {
			text, _ := json.Marshal(v)
			if path == "events" {
				w.Header().Set("Content-Type", "text/event-stream")
				text = fmt.Appendf(nil, "event: overview\ndata: %s\n", text)
			}
			fmt.Fprintf(w, "%s\n", text)
			if path == "events" || path == "do/watch" {
				io.Copy(io.Discard, r.Body)
				w.(http.Flusher).Flush()
				<-r.Context().Done()
			}
		})
	}
	return mux
}

// samples returns the history of a server. The third was drained, taken back and balanced.
func (c cluster) samples(server int) (list []object) {
	for i := range 120 {
		t := float64(i)
		clients, moved := float64(400+20*server), 440*max(0, min(1, (t-30)/12, (95-t)/25))
		if server == 2 {
			clients -= moved
		} else if c > 2 {
			clients += moved / float64(c-1)
		}
		in := clients * (20 + t/20 + 2*math.Sin(t/9) + math.Sin(t*t)/2)
		list = append(list, object{"t": i, "connections": int(clients), "in_msgs": in, "out_msgs": 2.4 * in, "in_bytes": 300 * in, "out_bytes": 720 * in})
	}
	return list
}

func (c cluster) overview() object {
	var servers []object
	for i := range int(c) {
		routes := []object{}
		for k := range min(int(c), 8) {
			if k != i {
				routes = append(routes, object{"to": c.name(k), "rtt_ms": 0.2 + float64(i+k)/30, "msgs": 5200 + 900*(i+k), "bytes": 2e6, "pending": 0})
			}
		}
		s := object{"id": c.name(i), "name": c.name(i), "self": i == 0, "liveness": "alive", "state": "active", "since": now - minute,
			"client": fmt.Sprintf("10.0.0.%d:4222", i+1), "figures": object{
				"version": "1.0.0", "start": now - 41*24*60*minute, "connections": 400 + 20*i, "subscriptions": 1900, "slow_consumers": 0,
				"samples": c.samples(i), "routes": routes,
				"resources": object{"cpu": 11 + 2*i, "cores": 4, "memory": (61 + 3*i) << 20, "files": 431 + 20*i, "max_files": 65536, "disk": 7 << 30, "max_disk": 200 << 30},
				"subjects":  []object{{"account": "$G", "subject": "orders.*", "msgs": 9100, "subs": 12}, {"account": "$G", "subject": "prices.>", "msgs": 15800, "subs": 310}},
			}}
		switch i {
		case 5:
			s["state"] = "draining"
		case 8:
			s["liveness"], s["figures"] = "failed", nil
		}
		servers = append(servers, s)
	}
	return object{"name": c.name(0), "cluster": "shop", "now": now, "servers": servers, "degraded": []object{}, "drift": []object{}}
}

func (c cluster) connection(i int) object {
	return object{
		"name": []string{"billing", "warehouse", "checkout"}[i], "server": c.name(i), "server_id": c.name(i), "cid": 17 + 31*i,
		"ip": fmt.Sprint("10.0.1.", 5+i), "port": 40312 + 977*i, "account": "$G", "lang": "go", "version": "1.55.0", "subscriptions": 2 + i,
		"in_msgs": 91000 << i, "out_msgs": 8125000 >> i, "in_bytes": 27000000 << i, "out_bytes": 2000000000 >> i, "rtt_ms": 0.31, "last": now, "start": now - (41+i*200)*minute,
	}
}

func (c cluster) streams() object {
	var streams, nodes, consumers []object
	for i, name := range []string{"ORDERS", "AUDIT", "KV_prices"} {
		s := object{"account": "$G", "stream": name, "storage": "file", "retention": "limits", "messages": 8000000 >> i, "bytes": 4 << 30 >> i,
			"consumers": max(0, 3-3*i), "fill": 0.4, "idle": 1, "rate": 800 >> i, "leads": true}
		if c > 1 {
			s["cluster"] = object{"leader": c.name(i), "replicas": []object{{"current": true}, {"name": c.name(8), "current": c < 9 || i > 0, "offline": true}}}
		}
		streams = append(streams, s)
	}
	for i, state := range []string{"up to date", "catching up", "stalled"} {
		consumers = append(consumers, object{"account": "$G", "stream": "ORDERS", "consumer": c.connection(i)["name"], "state": state,
			"pending": 36000 * i, "unacked": 2 - i, "age": i * 45e9, "rate": []int{800, 1200, 0}[i], "growth": []int{0, -400, 800}[i]})
	}
	view := object{"server": c.name(0), "streams": streams, "consumers": consumers, "totals": object{
		"streams": 3, "consumers": 3, "messages": 14e6, "storage": 7 << 30, "max_storage": 200 << 30, "memory": 0, "max_memory": 2 << 30,
		"has_rates": true, "stored": 1400, "processed": 2000, "sync_ms": 1.2, "batch": 4,
	}}
	for i := range int(c) {
		nodes = append(nodes, object{"name": c.name(i), "online": i < 8, "voter": i < 5, "leads": 1 - min(i/3, 1), "stores": 9 / c, "storage": 21 << 30 / c})
	}
	if c > 1 {
		view["replication"] = object{"catalog_leader": c.name(0), "streams": 3, "nodes": nodes}
	}
	return view
}
