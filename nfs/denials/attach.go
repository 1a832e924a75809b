package denials

import "log/slog"

// carrier is a handler with a Log. All parts of a front end get its logger, so they share one rate
// limit and one set of counters, and no public API names this package.
type carrier struct {
	slog.Handler
	log *Log
}

// Attach returns a logger that writes to out and carries a Log: out itself, if it has one.
// Loggers that are derived from the result do not carry it.
func Attach(out *slog.Logger) *slog.Logger {
	if _, attached := out.Handler().(carrier); attached {
		return out
	}
	return slog.New(carrier{Handler: out.Handler(), log: &Log{out: out}})
}

// Of returns the Log that a logger carries, or else a new one that writes to it.
func Of(out *slog.Logger) *Log { return Attach(out).Handler().(carrier).log }
