package command

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"time"

	"shoal/command/console"
	"shoal/logtext"
	"shoal/node"
)

// serverLog is the server's logger. A reload can change its output.
type serverLog struct {
	*slog.Logger
	to     logtext.Switch
	stderr io.Writer
	output
}

// output is an open log destination.
type output struct {
	handler slog.Handler
	destination
	file     *logtext.File // nil if the log goes elsewhere
	rotation logtext.Rotation
	syslog   *logtext.Syslog // nil if the log goes elsewhere
}

// destination selects a log file or a syslog. The zero value selects standard error.
type destination struct {
	path   string
	syslog bool
	remote string // syslog address; empty for the local syslog
}

// destinationOf returns the log destination of s. A file takes precedence over a syslog, as in nats-server.
func destinationOf(s *settings) destination {
	if s.Log.File != "" {
		return destination{path: s.Log.File}
	}
	return destination{syslog: s.Log.Syslog || s.Log.RemoteSyslog != "", remote: s.Log.RemoteSyslog}
}

// checkLog validates the log settings.
func (s *settings) checkLog() error {
	switch {
	case s.Log.Format != "text" && s.Log.Format != "json":
		return fmt.Errorf("--log_format: %q is not a format, use text or json", s.Log.Format)
	case s.Log.Format == "json" && destinationOf(s).syslog:
		return s.withSource(errors.New("--log_format: syslog does not support JSON, use text"))
	}
	return nil
}

// openLog opens the log that s configures.
func openLog(s *settings, stderr io.Writer) (*serverLog, error) {
	l := &serverLog{stderr: stderr}
	o, err := l.open(s)
	if err != nil {
		return nil, err
	}
	l.swap(o)
	l.Logger = slog.New(l.to.Handler())
	return l, nil
}

// open opens the output that s configures. It reuses the current file or syslog if the destination is
// unchanged.
func (l *serverLog) open(s *settings) (output, error) {
	options := logtext.Options{
		Debug:  s.Log.Debug,
		Trace:  s.Log.Trace,
		PID:    os.Getpid(),
		NoTime: !s.Log.Time,
		UTC:    s.Log.UTC,
	}
	if err := s.checkLog(); err != nil {
		return output{}, err
	}
	o := output{destination: destinationOf(s)}
	if o.destination == l.destination {
		o.file, o.syslog = l.file, l.output.syslog
	}
	format := s.Log.Format // the log outlives the node in an upgrade, and s would keep the node in memory
	handlerTo := func(w io.Writer) slog.Handler {
		if format == "json" {
			return logtext.NewJSONHandler(w, options)
		}
		return logtext.NewHandler(w, options)
	}
	var err error
	switch {
	case o.path != "":
		if o.file == nil {
			if o.file, err = logtext.OpenFile(o.path); err != nil {
				return output{}, s.withSource(fmt.Errorf("--log: cannot write %s: %w", o.path, console.Cause(err)))
			}
		}
		o.handler = handlerTo(o.file)
		o.rotation = logtext.Rotation{MaxSize: s.Log.SizeLimit, MaxFiles: s.Log.MaxFiles, Format: func(level slog.Level, text string) []byte {
			var line bytes.Buffer
			_ = handlerTo(&line).Handle(context.Background(), slog.NewRecord(time.Now(), level, text, 0))
			return line.Bytes()
		}}
	case !o.destination.syslog:
		o.handler = handlerTo(l.stderr)
	default:
		if o.syslog == nil {
			if o.syslog, err = logtext.OpenSyslog(o.remote); err != nil {
				name := "--syslog"
				if o.remote != "" {
					name = "--remote_syslog"
				}
				return output{}, s.withSource(fmt.Errorf("%s: cannot be reached: %w", name, console.Cause(err)))
			}
		}
		o.handler = logtext.NewSyslogHandler(o.syslog, options)
	}
	return o, nil
}

// swap switches the log to another output. It returns the previous output, which is still open.
func (l *serverLog) swap(to output) (before output) {
	before, l.output = l.output, to
	if to.file != nil {
		to.file.SetRotation(to.rotation)
	}
	l.to.Set(to.handler)
	return before
}

// closeExcept closes the file or syslog of o, unless kept shares it.
func (o *output) closeExcept(kept output) {
	if o.file != nil && o.file != kept.file {
		o.file.Close()
	}
	if o.syslog != nil && o.syslog != kept.syslog {
		o.syslog.Close()
	}
}

// isStderr reports whether the log goes to standard error.
func (o *output) isStderr() bool { return o.destination == destination{} }

// reopen reopens the log file after an external rotation.
func (l *serverLog) reopen() {
	if l.file == nil {
		l.Warn("There is no log file to reopen, the log goes elsewhere")
		return
	}
	if err := l.file.Reopen(); err != nil {
		l.Error("Cannot reopen the log file, the old one remains in use", "err", err)
		return
	}
	l.Info("Reopened the log file")
}

// share leaves the log file to another process of the server, but still appends to it.
func (l *serverLog) share() {
	if l.file != nil {
		l.file.Share()
	}
}

// own reverses share.
func (l *serverLog) own() {
	if l.file == nil {
		return
	}
	if err := l.file.Reopen(); err != nil {
		fmt.Fprintf(l.stderr, "shoal: cannot reopen the log file: %v\n", err)
	}
}

// logCheckInterval is the time between checks that the log file is writable.
const logCheckInterval = time.Second

// checkLog raises a node warning while the log file is not writable. It also reports the failure once on
// standard error.
func (d *daemon) checkLog() {
	if d.log.file == nil {
		d.logFails = false
		d.node.EndWarning(node.WarnLogFile, "The log goes elsewhere now")
		return
	}
	lost, err := d.log.file.Check()
	d.lostLines.Store(int64(lost))
	if err == nil {
		d.logFails = false
		d.node.EndWarning(node.WarnLogFile, "The log file can be written again")
		return
	}
	text := fmt.Sprintf("The log file cannot be written, so lines are lost: %v", err)
	if !d.logFails {
		fmt.Fprintf(d.log.stderr, "shoal: %s\n", text)
	}
	d.logFails = true
	d.node.Warn(node.WarnLogFile, text)
}

func (l *serverLog) close() { l.closeExcept(output{}) }
