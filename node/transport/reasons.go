package transport

import (
	"errors"
	"log/slog"
	"os"
	"time"
)

// Reason says why a connection ended. NATS monitoring tools know these texts.
type Reason string

// The reasons for which a connection ends.
const (
	ReasonClientClosed          Reason = "Client Closed"
	ReasonAuthTimeout           Reason = "Authentication Timeout"
	ReasonAuthFailure           Reason = "Authentication Failure"
	ReasonCredentialsRevoked    Reason = "Credentials Revoked"
	ReasonSlowPending           Reason = "Slow Consumer (Pending Bytes)"
	ReasonSlowWrite             Reason = "Slow Consumer (Write Deadline)"
	ReasonSlowPublisher         Reason = "Slow Publisher"
	ReasonWriteError            Reason = "Write Error"
	ReasonReadError             Reason = "Read Error"
	ReasonStale                 Reason = "Stale Connection"
	ReasonProtocol              Reason = "Protocol Violation"
	ReasonMaxConnections        Reason = "Maximum Connections Exceeded"
	ReasonMaxAccountConnections Reason = "Maximum Account Connections Exceeded"
	ReasonMaxPayload            Reason = "Maximum Message Payload Exceeded"
	ReasonMaxControlLine        Reason = "Maximum Control Line Exceeded"
	ReasonServerShutdown        Reason = "Server Shutdown"
	ReasonKicked                Reason = "Kicked"
	ReasonBalanced              Reason = "Moved For Balance"
	ReasonRedirected            Reason = "Redirected For Balance"
	ReasonDraining              Reason = "Server Draining"
	ReasonBadClientProto        Reason = "Bad Client Protocol Version"
	ReasonClusterName           Reason = "Cluster Name Conflict"
	ReasonDuplicateRoute        Reason = "Duplicate Route"
	ReasonDuplicateName         Reason = "Duplicate Server Name"
	ReasonSelfRoute             Reason = "Route To Self"
	ReasonWrongPort             Reason = "Incorrect Port"
	ReasonRouteRemoved          Reason = "Route Removed"
	ReasonTLSHandshake          Reason = "TLS Handshake Failure"
	ReasonPanic                 Reason = "Internal Error"
	ReasonMoved                 Reason = "Moved To Another Process"
	ReasonMissingHeaders        Reason = "No Responders Requires Headers"
)

// Ending describes how a connection ends: the reason, and an optional error text for the peer.
type Ending struct {
	Reason Reason
	Text   string
	Err    error         // the cause, for the log
	Delay  time.Duration // delay before Text is sent

	Pending int // backlog of a slow consumer, in bytes
	// BeforeRest, if set, runs after the peer was sent the end and before its remaining input is executed.
	BeforeRest func()
}

func (e *Ending) Error() string {
	if e.Err != nil {
		return string(e.Reason) + ": " + e.Err.Error()
	}
	return string(e.Reason)
}

func isTimeout(err error) bool { return errors.Is(err, os.ErrDeadlineExceeded) }

// Level returns the usual log level for a connection that ends for this reason.
func (r Reason) Level() slog.Level {
	switch r {
	case ReasonSlowPending, ReasonSlowWrite, ReasonSlowPublisher:
		return slog.LevelWarn
	case ReasonProtocol, ReasonMaxPayload, ReasonMaxControlLine,
		ReasonAuthFailure, ReasonAuthTimeout, ReasonTLSHandshake, ReasonMaxConnections, ReasonClusterName:
		return slog.LevelError
	}
	return slog.LevelDebug
}
