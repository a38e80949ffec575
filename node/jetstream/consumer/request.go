package consumer

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"shoal/streams/api"
)

// request is a pull request. Batch and MaxBytes count down while it is served.
type request struct {
	Batch         int           `json:"batch"`
	MaxBytes      int           `json:"max_bytes"`
	Expires       time.Duration `json:"expires"`
	Heartbeat     time.Duration `json:"idle_heartbeat"`
	NoWait        bool          `json:"no_wait"`
	Group         string        `json:"group"`
	MinPending    int64         `json:"min_pending"`
	MinAckPending int64         `json:"min_ack_pending"`
	Priority      int           `json:"priority"`
	PinID         string        `json:"id"`

	reply                 string
	size                  int64 // counts toward maxWaitingBytes
	isJSON                bool
	served                bool // it has got a message
	busy                  bool // the client had a backlog at the last attempt
	deadline, heartbeatAt instant
	readyAt               instant // the turn in which the client was last seen without a backlog
}

// parseRequest reads JSON or a number of messages. Anything else asks for one message.
func parseRequest(body string) (*request, error) {
	r := new(request)
	body = strings.TrimSpace(body)
	if r.isJSON = strings.HasPrefix(body, "{"); !r.isJSON {
		r.Batch = 1
		if n, err := strconv.Atoi(body); err == nil {
			r.Batch = n
		}
		return r, nil
	}
	const maxSize = 4096 // a waiting request keeps its strings in memory
	if len(body) > maxSize {
		return nil, errors.New("request too large")
	}
	if err := json.Unmarshal([]byte(body), r); err != nil {
		return nil, err
	}
	if r.Heartbeat > 0 && r.Heartbeat > r.Expires/2 {
		return nil, errors.New("heartbeat value too large")
	}
	return r, nil
}

// check returns the status that refuses the request, or "".
func (r *request) check(c *api.ConsumerConfig) string {
	const maxPriority = 9
	switch {
	case c.MaxRequestBatch > 0 && r.Batch > c.MaxRequestBatch:
		return fmt.Sprint(statusExceeded, "MaxRequestBatch of ", c.MaxRequestBatch)
	case c.MaxRequestExpires > 0 && r.Expires > c.MaxRequestExpires:
		return fmt.Sprint(statusExceeded, "MaxRequestExpires of ", c.MaxRequestExpires)
	case c.MaxRequestBytes > 0 && r.MaxBytes > c.MaxRequestBytes:
		return fmt.Sprint(statusExceeded, "MaxRequestMaxBytes of ", c.MaxRequestBytes)
	case (r.MinPending != 0 || r.MinAckPending != 0) && c.PriorityPolicy != api.PriorityOverflow:
		return statusBadRequest + "Not a Overflow Priority consumer"
	case r.PinID != "" && c.PriorityPolicy != api.PriorityPinnedClient:
		return statusBadRequest + "Not a Pinned Client Priority consumer"
	case r.Priority < 0 || r.Priority > maxPriority:
		return statusBadRequest + "Priority must be between 0 and 9"
	case !r.isJSON || c.PriorityPolicy == api.PriorityNone:
	case r.Group == "":
		return statusBadRequest + "Priority Group missing"
	case !slices.Contains(c.PriorityGroups, r.Group):
		return statusBadRequest + "Invalid Priority Group"
	}
	return ""
}

// ending returns a status that says how much of the request was not served.
func (r *request) ending(line string) []byte {
	return status(line, headerPendingMsgs, strconv.Itoa(r.Batch), headerPendingBytes, strconv.Itoa(r.MaxBytes))
}

func (r *request) delayHeartbeat(now instant) {
	if r.heartbeatAt = never; r.Heartbeat > 0 {
		r.heartbeatAt = now.add(max(r.Heartbeat, time.Millisecond))
	}
}
