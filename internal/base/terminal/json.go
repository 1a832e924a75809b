package terminal

import (
	"encoding/json"
	"fmt"
	"io"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"
)

// PrintJSON prints a value, on one line if indent is empty. It also escapes the characters that JSON
// allows but Quote does not, such as U+009B and U+202E, because terminals obey them.
func PrintJSON(w io.Writer, v any, indent string) error {
	data, err := marshal(v, indent)
	if err == nil {
		_, err = w.Write(append(escapeJSON(data), '\n'))
	}
	if err != nil {
		return fmt.Errorf("printing JSON: %w", err)
	}
	return nil
}

func marshal(v any, indent string) ([]byte, error) {
	if indent == "" {
		return json.Marshal(v)
	}
	return json.MarshalIndent(v, "", indent)
}

// escapeJSON need not look for the strings, because nothing else in JSON is beyond ASCII.
func escapeJSON(data []byte) []byte {
	out := make([]byte, 0, len(data)+1)
	for _, r := range string(data) {
		if r <= '~' || unicode.IsPrint(r) {
			out = utf8.AppendRune(out, r)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			out = fmt.Appendf(out, `\u%04x`, unit)
		}
	}
	return out
}
