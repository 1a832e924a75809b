package membership

import (
	"context"
	"log/slog"
	"strings"

	"bfsd/replica/wire"
)

// ExpectAbsence returns a log without the warning that a replica cannot be reached. An operator who
// replaces that replica knows it, and the command itself reports on the successor.
func ExpectAbsence(log *slog.Logger, id wire.ReplicaID) *slog.Logger {
	return slog.New(absenceFilter{log.Handler(), id.Principal()})
}

// absenceFilter drops the transport's warnings that it has no connection to one peer.
type absenceFilter struct {
	slog.Handler
	absent wire.Principal
}

// Handle implements slog.Handler.
func (f absenceFilter) Handle(ctx context.Context, record slog.Record) error {
	if strings.HasPrefix(record.Message, "no connection to peer") {
		for attr := range record.Attrs {
			if attr.Key == "peer" && attr.Value.Any() == f.absent {
				return nil
			}
		}
	}
	return f.Handler.Handle(ctx, record)
}

// WithAttrs implements slog.Handler.
func (f absenceFilter) WithAttrs(attrs []slog.Attr) slog.Handler {
	return absenceFilter{f.Handler.WithAttrs(attrs), f.absent}
}

// WithGroup implements slog.Handler.
func (f absenceFilter) WithGroup(name string) slog.Handler {
	return absenceFilter{f.Handler.WithGroup(name), f.absent}
}
