package wire

// Error is a protocol violation. It always ends the connection.
type Error struct {
	// Reply is the text to send in -ERR. If it is empty, the connection is closed silently, as nats-server
	// does for invalid arguments. Client libraries stop reconnecting after an unknown text.
	Reply string
	// Reason describes the violation for the log.
	Reason string
}

func (e *Error) Error() string {
	if e.Reason == "" {
		return e.Reply
	}
	return e.Reason
}

// The texts of -ERR. Client libraries match them, so they must not change, not even in capitalization.
const (
	TextUnknownOp             = "Unknown Protocol Operation"
	TextControlLine           = "maximum control line exceeded"
	TextMaxPayload            = "Maximum Payload Violation"
	TextInvalidClientProtocol = "invalid client protocol"
	TextNoRespondersHeaders   = "no responders requires headers support"
	TextAuthorization         = "Authorization Violation"
	TextAuthTimeout           = "Authentication Timeout"
	TextThrottled             = "Connection throttling is active. Please try again later."
	TextMaxConnections        = "maximum connections exceeded"
	TextMaxAccountConnections = "maximum account active connections exceeded"
	TextMaxSubscriptions      = "maximum subscriptions exceeded"
	TextInvalidSubject        = "Invalid Subject"
	TextInvalidPublishSubject = "Invalid Publish Subject"
	TextStale                 = "Stale Connection"
	TextInternal              = "Internal Error"
	TextWrongPort             = "attempted to connect to route port"
	TextWrongCluster          = "Rejecting connection, cluster name "
	TextWrongGateway          = "Rejecting connection from gateway "
	TextPermissionPublish     = "Permissions Violation for Publish to "
	TextPermissionReply       = "Permissions Violation for Publish with Reply of "
	TextPermissionSubscribe   = "Permissions Violation for Subscription to "
)

var (
	errUnknownOp   = &Error{Reply: TextUnknownOp, Reason: "unknown protocol operation"}
	errTerminator  = &Error{Reply: TextUnknownOp, Reason: "payload not followed by CRLF"}
	errControlLine = &Error{Reply: TextControlLine}
	errMaxPayload  = &Error{Reply: TextMaxPayload}
)
