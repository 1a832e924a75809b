package terminal

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"strings"
	"sync"
)

// Warnings returns the log of a command that a person waits for. It prints each warning or error
// once, as a sentence.
func Warnings(w io.Writer) *slog.Logger {
	var mu sync.Mutex
	said := map[string]bool{}
	return slog.New(warnings{say: func(text string) {
		mu.Lock()
		defer mu.Unlock()
		if !said[text] {
			said[text] = true
			fmt.Fprintf(w, "bfsd: %s\n", Printable(strings.ReplaceAll(text, "\n", "; ")))
		}
	}})
}

type warnings struct {
	say   func(string)
	attrs []slog.Attr
}

// Enabled implements slog.Handler.
func (warnings) Enabled(_ context.Context, level slog.Level) bool { return level >= slog.LevelWarn }

// WithAttrs implements slog.Handler.
func (h warnings) WithAttrs(attrs []slog.Attr) slog.Handler {
	return warnings{h.say, slices.Concat(h.attrs, attrs)}
}

// WithGroup implements slog.Handler. Sentences have no groups.
func (h warnings) WithGroup(string) slog.Handler { return h }

// Handle implements slog.Handler. It knows the records of links and calls by their attributes.
func (h warnings) Handle(_ context.Context, r slog.Record) error {
	values := map[string]string{}
	var details []string
	for _, a := range slices.AppendSeq(slices.Clone(h.attrs), r.Attrs) {
		values[a.Key] = a.Value.Resolve().String()
		details = append(details, a.Key+": "+detail(a))
	}
	switch {
	case values["peer"] != "" && values["addr"] != "" && values["err"] != "":
		reason := networkReason(values["err"])
		h.say(fmt.Sprintf("no connection to %s at %s: %s; bfsd doctor says what to do", values["peer"], values["addr"], reason))
	case values["slot"] != "" && values["waited"] != "":
		h.say("still waiting for enough replicas to answer; bfsd status shows which are up")
	case len(details) > 0:
		h.say(fmt.Sprintf("%s (%s)", r.Message, strings.Join(details, ", ")))
	default:
		h.say(r.Message)
	}
	return nil
}

// detail returns an attribute's value for a sentence.
func detail(a slog.Attr) string {
	value := a.Value.Resolve()
	if err, ok := value.Any().(error); ok {
		return ErrorText(err)
	}
	if slices.Contains([]string{"dir", "file", "path"}, a.Key) {
		return Quote(value.String())
	}
	return Message(value.String())
}
