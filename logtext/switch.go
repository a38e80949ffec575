package logtext

import (
	"context"
	"log/slog"
	"sync/atomic"
)

// Switch forwards records to a [slog.Handler] that can be replaced while it is in use. Set must be called
// before the first record.
type Switch struct{ to atomic.Pointer[slog.Handler] }

// Set directs all further records to handler.
func (s *Switch) Set(handler slog.Handler) { s.to.Store(&handler) }

// Handler returns the forwarding handler.
func (s *Switch) Handler() slog.Handler { return &switchHandler{from: s} }

// switchHandler is the forwarding handler of a [Switch].
type switchHandler struct {
	from   *Switch
	derive func(slog.Handler) slog.Handler // replays WithAttrs and WithGroup; may be nil
	cache  atomic.Pointer[derived]
}

// derived caches the result of derive for one base handler.
type derived struct {
	base    *slog.Handler
	handler slog.Handler
}

// current returns the handler that currently receives the records.
func (h *switchHandler) current() slog.Handler {
	to := h.from.to.Load()
	if h.derive == nil {
		return *to
	}
	d := h.cache.Load()
	if d == nil || d.base != to {
		d = &derived{to, h.derive(*to)}
		h.cache.Store(d)
	}
	return d.handler
}

func (h *switchHandler) chain(derive func(slog.Handler) slog.Handler) slog.Handler {
	first := h.derive
	if first == nil {
		return &switchHandler{from: h.from, derive: derive}
	}
	return &switchHandler{from: h.from, derive: func(to slog.Handler) slog.Handler { return derive(first(to)) }}
}

// Enabled implements [slog.Handler].
func (h *switchHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return h.current().Enabled(ctx, level)
}

// Handle implements [slog.Handler].
func (h *switchHandler) Handle(ctx context.Context, r slog.Record) error {
	return h.current().Handle(ctx, r)
}

// WithAttrs implements [slog.Handler].
func (h *switchHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return h.chain(func(to slog.Handler) slog.Handler { return to.WithAttrs(attrs) })
}

// WithGroup implements [slog.Handler].
func (h *switchHandler) WithGroup(name string) slog.Handler {
	return h.chain(func(to slog.Handler) slog.Handler { return to.WithGroup(name) })
}
