package upgrade

import (
	"encoding/binary"
	"io"
	"net"
	"time"
)

// lifeline connects the waiter with all later processes of its server, which share one end of a socket pair. They
// send events, and each side notices when the other is gone. A nil lifeline does nothing.
type lifeline struct {
	conn   *net.UnixConn
	broken chan struct{} // closed when the waiter is gone
}

// event is a record on the lifeline. Its layout cannot change, because the waiter may be many releases older. The
// waiter ignores kinds that it does not know.
type event struct{ Kind, PID, Status int32 }

const (
	eventServes = 1 // PID serves now; 0 means a process that a supervisor has started
	eventExited = 2 // PID has exited with Status
)

func watchLifeline(conn *net.UnixConn) *lifeline {
	l := &lifeline{conn, make(chan struct{})}
	go func() { // close waits for it
		defer close(l.broken)
		_, _ = io.Copy(io.Discard, conn)
	}()
	return l
}

func (l *lifeline) send(kind int32, pid, status int) {
	if l != nil {
		_ = l.conn.SetWriteDeadline(time.Now().Add(time.Second))
		_ = binary.Write(l.conn, binary.BigEndian, event{kind, int32(pid), int32(status)})
	}
}

func (l *lifeline) close() {
	if l != nil {
		l.conn.Close()
		<-l.broken
	}
}

// readEvents delivers the events at the waiter's end, and closes the channel when no other process is left. stop
// closes conn and waits for the reader.
func readEvents(conn *net.UnixConn) (_ <-chan event, stop func()) {
	events := make(chan event)
	go func() {
		defer close(events)
		for e := (event{}); binary.Read(conn, binary.BigEndian, &e) == nil; {
			events <- e
		}
	}()
	return events, func() {
		conn.Close()
		for range events {
		}
	}
}
