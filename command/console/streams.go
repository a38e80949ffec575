package console

import (
	"context"
	"io"
	"os"
	"os/signal"
	"syscall"
)

// Streams holds the standard input, output and error of a command. Tests substitute buffers.
type Streams struct {
	In  io.Reader
	Out io.Writer
	Err io.Writer
}

// IsTerminal reports whether stream is a file that is attached to a terminal.
func IsTerminal(stream any) bool {
	file, ok := stream.(*os.File)
	if !ok {
		return false
	}
	info, err := file.Stat()
	if err != nil || info.Mode()&os.ModeCharDevice == 0 {
		return false
	}
	// The null device is also a character device.
	null, err := os.Stat(os.DevNull)
	return err == nil && !os.SameFile(info, null)
}

// UntilInterrupted returns a context that ctrl-C or SIGTERM cancels. A second signal kills the program.
func UntilInterrupted(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop)
	return ctx, stop
}
