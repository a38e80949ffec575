package systemd

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Notifier sends the server's status to the service manager. Without a service manager it sends nothing.
type Notifier struct {
	socket   string // empty without a service manager
	watchdog time.Duration
	log      *slog.Logger
}

// NewNotifier returns a notifier configured by NOTIFY_SOCKET, WATCHDOG_USEC and WATCHDOG_PID.
func NewNotifier(log *slog.Logger) *Notifier {
	n := &Notifier{socket: os.Getenv("NOTIFY_SOCKET"), log: log}
	if n.socket == "" {
		return n
	}
	if n.socket[0] != '/' && n.socket[0] != '@' {
		log.Warn("Cannot notify the service manager: NOTIFY_SOCKET is not a Unix socket", "socket", n.socket)
		n.socket = ""
		return n
	}
	// The watchdog variables may be meant for a parent process.
	if pid := os.Getenv("WATCHDOG_PID"); pid != "" && pid != strconv.Itoa(os.Getpid()) {
		return n
	}
	if text := os.Getenv("WATCHDOG_USEC"); text != "" {
		usec, err := strconv.ParseInt(text, 10, 64)
		if n.watchdog = time.Duration(usec) * time.Microsecond; err != nil || n.watchdog < time.Millisecond {
			log.Warn("The watchdog is off: WATCHDOG_USEC is not a number of microseconds", "value", text)
			n.watchdog = 0
		}
	}
	return n
}

// sendTimeout limits the time to send a notification.
const sendTimeout = time.Second

// send sends lines such as READY=1. It only logs a failure; the manager's own timeouts handle the rest.
func (n *Notifier) send(lines ...string) {
	if n.socket == "" {
		return
	}
	conn, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: n.socket, Net: "unixgram"})
	if err == nil {
		defer conn.Close()
		if err = conn.SetWriteDeadline(time.Now().Add(sendTimeout)); err == nil {
			_, err = conn.Write([]byte(strings.Join(lines, "\n")))
		}
	}
	if err != nil {
		n.log.Warn("Cannot notify the service manager", "socket", n.socket, "error", err)
	}
}

// timeoutMargin is added to every requested timeout.
const timeoutMargin = 10 * time.Second

// extendTimeout returns the line that extends the manager's timeout to d plus a margin.
func extendTimeout(d time.Duration) string {
	return "EXTEND_TIMEOUT_USEC=" + strconv.FormatInt((d+timeoutMargin).Microseconds(), 10)
}

// Starting reports that the server will be ready within the given time.
func (n *Notifier) Starting(within time.Duration) {
	n.send("STATUS=Starting", extendTimeout(within))
}

// Ready reports that the server accepts clients.
func (n *Notifier) Ready() { n.send("READY=1", "STATUS=Serving clients") }

// Stopping reports that the server will exit within the given time. status is shown to operators.
func (n *Notifier) Stopping(status string, within time.Duration) {
	n.send("STOPPING=1", "STATUS="+status, extendTimeout(within))
}

// Reload calls reload and reports its start and end, so that the manager can wait for it.
func (n *Notifier) Reload(reload func()) {
	if n.socket == "" {
		reload()
		return
	}
	now, err := monotonic()
	if err != nil {
		n.log.Warn("Cannot notify the service manager of a reload", "error", err)
		reload()
		return
	}
	n.send("RELOADING=1", fmt.Sprintf("MONOTONIC_USEC=%d", now.Microseconds()))
	defer n.send("READY=1")
	reload()
}

// Watch sends two keep-alives per watchdog interval, as long as alive returns nil in time. stop ends the
// goroutine and waits for it.
func (n *Notifier) Watch(alive func(context.Context) error) (stop func()) {
	if n.socket == "" || n.watchdog == 0 {
		return func() {}
	}
	ctx, cancel := context.WithCancel(context.Background())
	var watching sync.WaitGroup
	watching.Go(func() {
		tick := time.NewTicker(n.watchdog / 2)
		defer tick.Stop()
		for {
			n.check(ctx, alive)
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
			}
		}
	})
	return func() {
		cancel()
		watching.Wait()
	}
}

// check sends one keep-alive if alive succeeds.
func (n *Notifier) check(ctx context.Context, alive func(context.Context) error) {
	within, cancel := context.WithTimeout(ctx, n.watchdog/2)
	defer cancel()
	err := alive(within)
	switch {
	case err == nil:
		n.send("WATCHDOG=1")
	case ctx.Err() == nil:
		n.log.Error("The server does not respond, the watchdog will kill it if this continues", "error", err)
	}
}
