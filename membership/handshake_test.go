package membership

import (
	"errors"
	"net"
	"os"
	"strings"
	"testing"
	"time"
)

func TestHandshakeTimeoutDoesNotBlameThePassword(t *testing.T) {
	ours, theirs := net.Pipe()
	defer theirs.Close()
	ours.SetDeadline(time.Now())
	err := (&stream{Conn: ours}).dialHandshake(nil)
	if !errors.Is(err, os.ErrDeadlineExceeded) || strings.Contains(err.Error(), "password") {
		t.Errorf("got %v", err)
	}
}
