package pubsub

import (
	"encoding/json"
	"time"

	"shoal/wire"
)

// requestInfoHeader identifies the requester to a service. Services trust it, so it replaces any such header
// from the client.
const requestInfoHeader = "Nats-Request-Info"

// requestInfo is the value of requestInfoHeader.
type requestInfo struct {
	Account string        `json:"acc"`
	Through string        `json:"svc,omitempty"` // the forwarding account, if it differs
	RTT     time.Duration `json:"rtt,omitempty"`
}

// addRequestInfo sets requestInfoHeader on a client's request that leaves the current account.
func (p *publisher) addRequestInfo(request *wire.Op) {
	c := p.cache.self.client
	if c == nil || c.broker.options().NoHeaders {
		return
	}
	info := requestInfo{Account: c.account.Load().name, RTT: c.liveness.RTT()}
	if name := p.cache.account.name; name != info.Account {
		info.Through = name
	}
	value, err := json.Marshal(info)
	if err != nil {
		panic(err) // strings and numbers always encode
	}
	request.SetHeader(requestInfoHeader, string(value))
}
