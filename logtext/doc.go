// Package logtext writes slog records in the log format of NATS servers.
//
//	file, err := logtext.OpenFile(path)
//	log := slog.New(logtext.NewHandler(file, logtext.Options{PID: os.Getpid()}))
//	log.Info("Server is ready")
//
// The lines look like this:
//
//	[4711] 2026/11/24 01:56:40.009156 [INF] Server is ready
//	[4711] 2026/11/24 01:56:41.731904 [DBG] 127.0.0.1:50312 - cid:7 - Client connection created
//
// Values are escaped, so a record always takes one line and a client cannot forge a log line.
//
// [NewJSONHandler] and [NewSyslogHandler] provide other formats. [File] supports rotation, and [Switch]
// replaces the handler at run time.
//
// Start reading at handler.go.
package logtext
