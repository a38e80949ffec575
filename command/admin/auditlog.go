package admin

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"os/user"
	"strconv"
	"strings"

	"shoal/command/console"
)

// callerKey is the context key for the name of the user who connected to the admin socket.
type callerKey struct{}

// withCaller adds the name of the connected user to ctx, if the operating system reports it.
func withCaller(ctx context.Context, nc net.Conn) context.Context {
	c, ok := nc.(*net.UnixConn)
	if !ok {
		return ctx
	}
	uid, err := peerUser(c, "")
	if err != nil {
		return ctx
	}
	name := "user " + strconv.Itoa(uid)
	if u, err := user.LookupId(strconv.Itoa(uid)); err == nil {
		name = u.Username
	}
	return context.WithValue(ctx, callerKey{}, name)
}

// targetKey names the path value that holds a command's target server, which may differ from the receiving
// server.
const targetKey = "target"

// logCommand logs a command as it was typed, its caller and its error, if any.
func logCommand(log *slog.Logger, r *http.Request, err error) {
	line := "shoal" + strings.ReplaceAll(r.URL.Path, "/", " ")
	if target := r.PathValue(targetKey); target != "" {
		line += " " + console.OneLine(target)
	}
	if name, ok := r.Context().Value(callerKey{}).(string); ok {
		line += ", by " + name
	}
	if err != nil {
		log.Warn(line + ", refused: " + console.OneLine(err.Error()))
		return
	}
	log.Info(line)
}
