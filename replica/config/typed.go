package config

import (
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/pelletier/go-toml/v2/unstable"

	"bfsd/internal/base/parse"
)

// withUnit are the numeric fields that may be text with a unit instead, such as "8GiB" or "2s".
var withUnit = map[string]func(string) (uint64, error){
	"limits.max_bytes":                parse.Size,
	"tunables.batch_bytes":            parse.Size,
	"tunables.large_request_bytes":    parse.Size,
	"tunables.view_change_timeout_ms": durationIn(time.Millisecond),
	"tunables.request_timeout_ms":     durationIn(time.Millisecond),
	"tunables.clock_skew_ms":          durationIn(time.Millisecond),
	"recovery.period_s":               durationIn(time.Second),
}

func durationIn(unit time.Duration) func(string) (uint64, error) {
	return func(text string) (uint64, error) {
		d, err := parse.Duration(text)
		if d%unit != 0 {
			return 0, fmt.Errorf("%q is not a multiple of %v", clip(text), unit)
		}
		return uint64(d / unit), err
	}
}

// typed is a pass over a file as it was typed, before the decoder. The decoder cannot give units to
// plain integers or tell an empty value from a missing one, and it ignores the case of keys.
type typed struct {
	parser unstable.Parser
	plain  []byte // the input up to copied, with numbers in place of values with units
	copied uint32

	wrong     validation
	ambiguous validation // what the decoder accepts, although the author may mean something else
}

// readTyped leaves errors of syntax to the decoder.
func readTyped(data []byte) *typed {
	t := &typed{}
	t.parser.Reset(data)
	top := map[string]string{}
	table, keys := "", top
	for t.parser.NextExpression() {
		if e := t.parser.Expression(); e.Kind == unstable.KeyValue {
			t.value(table+t.key(e, keys), e.Value())
		} else {
			table, keys = t.key(e, top)+".", map[string]string{}
		}
	}
	t.plain = append(t.plain, data[t.copied:]...)
	return t
}

// key returns the key of a table or pair in lower case. spelled has the spellings of its siblings.
func (t *typed) key(n *unstable.Node, spelled map[string]string) string {
	var parts []string
	var last *unstable.Node
	for it := n.Key(); it.Next(); {
		last = it.Node()
		parts = append(parts, string(last.Data))
	}
	key := strings.Join(parts, ".")
	lower := strings.ToLower(key)
	if other, ok := spelled[lower]; ok && other != key {
		t.ambiguous.failf("line %d: %q would replace %q above: write names in lower case, and each field once", t.line(last), clip(key), clip(other))
	}
	spelled[lower] = key
	return lower
}

func (t *typed) value(field string, n *unstable.Node) {
	switch {
	case n.Kind == unstable.Array:
		for it := n.Children(); it.Next(); {
			t.value(field, it.Node())
		}
	case n.Kind == unstable.InlineTable:
		keys := map[string]string{}
		for it := n.Children(); it.Next(); {
			t.value(field+"."+t.key(it.Node(), keys), it.Node().Value())
		}
	case n.Kind != unstable.String:
	case field == "export.squash" && len(n.Data) == 0:
		t.ambiguous.failf("line %d: squash is empty: it must be %q, %q or %q", t.line(n), SquashNone, SquashRoot, SquashAll)
	case (field == "export.seal_after" || field == "export.keep") && len(n.Data) == 0:
		t.ambiguous.failf("line %d: %s is empty, so no file would be sealed", t.line(n), strings.TrimPrefix(field, "export."))
	case withUnit[field] != nil:
		number, err := withUnit[field](string(n.Data))
		if err != nil {
			t.wrong.failf("line %d: %s: %w", t.line(n), field, err)
		}
		t.plain = strconv.AppendUint(append(t.plain, t.parser.Data()[t.copied:n.Raw.Offset]...), number, 10)
		t.copied = n.Raw.Offset + n.Raw.Length
	}
}

func (t *typed) line(n *unstable.Node) int { return t.parser.Shape(n.Raw).Start.Line }

// foreignCharacter returns the character at a position, if it has several bytes. The decoder would
// name its first byte as if that were Latin-1. Lines and columns count from 1, and columns in bytes.
func foreignCharacter(data []byte, line, column int) (rune, bool) {
	lines := strings.Split(string(data), "\n")
	if line < 1 || line > len(lines) || column < 1 || column > len(lines[line-1]) {
		return 0, false
	}
	r, size := utf8.DecodeRuneInString(lines[line-1][column-1:])
	return r, size > 1
}

// syntaxAdvice says how to correct a line that is not TOML. Lines count from 1.
func syntaxAdvice(data []byte, number int) string {
	lines := strings.Split(string(data), "\n")
	switch line := lines[min(max(number, 1), len(lines))-1]; {
	case strings.Contains(strings.TrimSuffix(line, "\r"), "\r"):
		return "save the file with the line ends of Unix or Windows"
	case strings.ContainsAny(line, "\u00a0\u200b\u202f"):
		return "the line has a no-break or invisible space, as text from web pages does: type it again"
	case strings.Contains(line, "="):
		return `text and values with a unit need straight quotes, as in "8GiB"; numbers, true and false need none`
	}
	return "a line is name = value, a [table] or a # comment"
}
