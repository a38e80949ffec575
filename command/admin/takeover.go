package admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"syscall"
	"time"

	"shoal/command/console"
	"shoal/node/handover"
)

// A process that wants to take over sends takeOverRequest. After takeOverResponse, the connection carries the messages
// of package upgrade.
const (
	takeOverRequest  = "POST /--take_over HTTP/1.1\r\nHost: shoal\r\nConnection: Upgrade\r\nUpgrade: shoal\r\n\r\n"
	takeOverResponse = "HTTP/1.1 101 Switching Protocols\r\n\r\n"
)

// DialTakeOver asks the server at an admin socket to hand over to this process. It returns nil if no server listens
// there.
func DialTakeOver(ctx context.Context, path string) (*net.UnixConn, error) {
	if info, err := os.Stat(path); err == nil && info.Mode()&fs.ModeSocket == 0 {
		return nil, fmt.Errorf("%s is not a socket, name the --admin_socket of the running server", path)
	}
	nc, err := new(net.Dialer).DialContext(ctx, "unix", path)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ECONNREFUSED):
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("cannot connect to %s: %w", path, console.Cause(err))
	}
	conn := nc.(*net.UnixConn)
	if err := requestTakeOver(conn, path); err != nil {
		conn.Close()
		return nil, fmt.Errorf("the server at %s %w", path, err)
	}
	return conn, nil
}

func requestTakeOver(conn *net.UnixConn, path string) error {
	if uid, err := peerUser(conn, path); err != nil || uid != os.Getuid() {
		return errors.New("belongs to another user, run the new process as that user")
	}
	_ = conn.SetDeadline(time.Now().Add(commandTimeout))
	response := make([]byte, len(takeOverResponse))
	_, err := io.WriteString(conn, takeOverRequest)
	if err == nil {
		_, err = io.ReadFull(conn, response)
	}
	switch {
	case err != nil:
		return fmt.Errorf("does not answer: %w", console.Cause(err))
	case string(response) != takeOverResponse:
		return errors.New("is too old to hand over, or is not a shoal; stop it first")
	}
	return nil
}

// takeOver hands the server over to the process that has sent the request.
func (s *Server) takeOver(w http.ResponseWriter, r *http.Request) {
	nc, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	defer nc.Close()
	conn := nc.(*net.UnixConn)
	if _, err := io.WriteString(conn, takeOverResponse); err != nil {
		return
	}
	// Where the system does not name the caller, the permissions of the socket admit only this user and root.
	if uid, unknown := peerUser(conn, ""); unknown == nil && uid != os.Getuid() {
		err = errors.New("only a process of the server's own user may take over")
		handover.NewConn(conn).Refuse(err)
	} else {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), upgradeTimeout)
		defer cancel()
		err = s.Yield(ctx, conn)
	}
	logCommand(s.Log, r, err)
}
