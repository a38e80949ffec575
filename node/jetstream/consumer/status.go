package consumer

import (
	"strconv"

	"shoal/node/pubsub"
	"shoal/streams/api"
)

// Status lines. Clients compare their texts.
const (
	statusHeartbeat       = "100 Idle Heartbeat"
	statusFlowControl     = "100 FlowControl Request"
	statusBadRequest      = "400 Bad Request - "
	statusNoMessages      = "404 No Messages"
	statusTimeout         = "408 Request Timeout"
	statusRequestsPending = "408 Requests Pending"
	statusBatchCompleted  = "409 Batch Completed"
	statusTooLarge        = "409 Message Size Exceeds MaxBytes"
	statusExceeded        = "409 Exceeded "
	statusPushBased       = "409 Consumer is push based"
	statusPinMismatch     = "423 Nats-Pin-Id mismatch"
	statusWrongPin        = "423 Nats-Wrong-Pin-Id"
)

// Ending is a reason to close a consumer, as the status line that its waiting requests get.
type Ending string

// Clients repeat their requests unless the consumer is deleted.
const (
	Deleted      Ending = "409 Consumer Deleted"
	Shutdown     Ending = "409 Server Shutdown"
	LeaderChange Ending = "409 Leadership Change"
)

const (
	headerLastConsumer = "Nats-Last-Consumer"
	headerLastStream   = "Nats-Last-Stream"
	headerStalled      = "Nats-Consumer-Stalled"
	headerPendingMsgs  = "Nats-Pending-Messages"
	headerPendingBytes = "Nats-Pending-Bytes"
	headerMsgSize      = "Nats-Msg-Size"
	headerPinID        = "Nats-Pin-Id"
)

// status returns a header block. fields are names and values in turn.
func status(line string, fields ...string) []byte {
	b := append(append(append(make([]byte, 0, 128), "NATS/1.0 "...), line...), "\r\n\r\n"...)
	for ; len(fields) > 0; fields = fields[2:] {
		b = api.AppendHeader(b, fields[0], fields[1])
	}
	return b
}

func (t *turn) sendStatus(to string, header []byte) bool {
	return t.emitStatus(&pubsub.Pushed{To: to, Header: header})
}

func (t *turn) heartbeat() []byte {
	return status(statusHeartbeat,
		headerLastConsumer, strconv.FormatUint(t.delivered.Consumer, 10), headerLastStream, strconv.FormatUint(t.lastSeen(), 10))
}
