package transport

import (
	"time"

	"golang.org/x/sys/unix"
)

// unacknowledged implements [Conn.Unacknowledged]. The count is 0 while the first transmission may still be
// in flight.
func unacknowledged(fd uintptr) (repeats int, silence time.Duration) {
	info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO)
	if err != nil || info.Unacked == 0 {
		return 0, 0
	}
	return max(int(info.Retransmits), min(1, int(info.Retrans))), time.Duration(info.Last_ack_recv) * time.Millisecond
}
