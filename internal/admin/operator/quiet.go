package operator

import (
	"context"
	"log/slog"
	"sync/atomic"
)

// quietable is the log of an operator's connections. While quiet is set, it drops their warnings.
type quietable struct {
	slog.Handler
	quiet *atomic.Bool
}

// Enabled implements slog.Handler.
func (h quietable) Enabled(ctx context.Context, level slog.Level) bool {
	dropped := level == slog.LevelWarn && h.quiet.Load()
	return !dropped && h.Handler.Enabled(ctx, level)
}

// WithAttrs implements slog.Handler.
func (h quietable) WithAttrs(attrs []slog.Attr) slog.Handler {
	return quietable{h.Handler.WithAttrs(attrs), h.quiet}
}

// WithGroup implements slog.Handler.
func (h quietable) WithGroup(name string) slog.Handler {
	return quietable{h.Handler.WithGroup(name), h.quiet}
}

// connectionLog returns the log for the operator's connections; nil if it has none.
func (o *Operator) connectionLog() *slog.Logger {
	if o.options.Log == nil {
		return nil
	}
	return slog.New(quietable{o.options.Log.Handler(), o.expectsRefusals})
}
