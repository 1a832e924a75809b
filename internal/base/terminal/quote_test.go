package terminal

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"
)

// hostileTexts returns each pair of some pieces that a terminal, a shell or Message could obey.
func hostileTexts() (all []string) {
	pieces := []string{
		"", "a", " ", "'", `"`, `\`, `\x41`, "$(id)", "~", "*", "!", "ä", "\n", "\t", "\x1b[2J", "\x7f", "\u009b", "\u202e", "\U000e0041", "\ufffd", "\xff",
		"EOF", ": EOF;", "context canceled", " i/o timeout", "dial tcp a: ",
	}
	for _, first := range pieces {
		for _, second := range pieces {
			all = append(all, first+second)
		}
	}
	return all
}

func isHarmless(line string) bool {
	return utf8.ValidString(line) && !strings.ContainsFunc(line, func(r rune) bool { return !unicode.IsPrint(r) })
}

func TestBashReadsQuotedTextBack(t *testing.T) {
	texts := hostileTexts()
	for _, quote := range []func(string) string{Quote, QuoteASCII} {
		line := `printf '%s\0'`
		for _, text := range texts {
			line += " " + quote(text)
		}
		out, err := exec.CommandContext(t.Context(), "bash", "-c", line).Output()
		if err != nil || !isHarmless(line) || !slices.Equal(strings.Split(string(out), "\x00"), append(texts, "")) {
			t.Errorf("bash reads %q as %q: %v", line, out, err)
		}
	}
}

func TestOrdinaryNamesLookOrdinary(t *testing.T) {
	for want, got := range map[string]string{
		"/home/Müller":       Quote("/home/Müller"),
		"'/two words'":       Quote("/two words"),
		`$'/a\x0ab'`:         Quote("/a\nb"),
		"/home":              QuoteASCII("/home"),
		`$'/h\xd0\xbeme'`:    QuoteASCII("/h\u043eme"),
		`it's ä\xe2\x80\xae`: Printable("it's ä\u202e"),
	} {
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestNoRewordingTouchesUsersText(t *testing.T) {
	for _, text := range hostileTexts() {
		word := Quote(text)
		cause := errors.Join(&fs.PathError{Op: "open", Path: text, Err: context.Canceled}, &os.LinkError{Op: "link", Old: text, New: text, Err: fs.ErrExist})
		err := fmt.Errorf("the replica's files: %s, users' (%s): %w", word, word, cause)
		want := fmt.Sprintf("the replica's files: %[1]s, users' (%[1]s): open %[1]s: interrupted\nlink %[1]s %[1]s: file already exists", word)
		if got := ErrorText(err); got != want || Message(got) != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestJSONIsHarmlessAndKeepsItsValues(t *testing.T) {
	texts := slices.DeleteFunc(hostileTexts(), func(text string) bool { return !utf8.ValidString(text) })
	var out strings.Builder
	var read []string
	err := PrintJSON(&out, texts, "")
	err = errors.Join(err, json.Unmarshal([]byte(out.String()), &read))
	if err != nil || !isHarmless(strings.TrimSuffix(out.String(), "\n")) || !slices.Equal(read, texts) {
		t.Errorf("%v: %q", err, &out)
	}
}
