package terminal

import (
	"fmt"
	"reflect"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Quote shows a name, a path or any other text of a user, in sentences, tables and advised commands.
// The result is one word on one line. No terminal obeys it, Message leaves it alone, and bash reads
// it back as exactly that text. Only text that is not printable gets the form $'…', which dash lacks.
func Quote(text string) string {
	switch {
	case Printable(text) != text:
		return escapedWord(text)
	case text == "" || text == "EOF" || strings.ContainsFunc(text, needsQuotes): // Message would take a bare EOF for Go's
		return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
	}
	return text
}

// QuoteASCII is Quote for a reader whom the text's author may want to deceive: it also escapes the
// letters beyond ASCII, some of which look like others.
func QuoteASCII(text string) string {
	if strings.ContainsFunc(text, func(r rune) bool { return r > unicode.MaxASCII }) {
		return escapedWord(text)
	}
	return Quote(text)
}

// QuoteAll quotes each argument, and joins them with spaces.
func QuoteAll(args ...string) string {
	words := make([]string, len(args))
	for i, arg := range args {
		words[i] = Quote(arg)
	}
	return strings.Join(words, " ")
}

func needsQuotes(r rune) bool {
	return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("/._-+=:", r)
}

func escapedWord(text string) string {
	return "$'" + escape(text, func(r rune) bool { return r >= ' ' && r <= '~' && r != '\'' && r != '\\' }) + "'"
}

// Printable makes one harmless line of a whole sentence that somebody else has put together, such
// as a faulty replica. It escapes what Quote does, and so changes no word that Quote has made.
func Printable(sentence string) string { return escape(sentence, unicode.IsPrint) }

// escape writes \xNN for each byte that is not UTF-8, or of a character that may not stay.
func escape(text string, stays func(rune) bool) string {
	var out []byte
	copied := 0
	for i := 0; i < len(text); {
		r, size := utf8.DecodeRuneInString(text[i:])
		if !stays(r) || (r == utf8.RuneError && size == 1) {
			out = fmt.Appendf(out, `%s\x%02x`, text[copied:i], text[i])
			size, copied = 1, i+1 // the character's other bytes are no UTF-8 by themselves
		}
		i += size
	}
	return string(out) + text[copied:]
}

// MakePrintable applies Printable to every string in a value; v is the value of a pointer to a struct.
func MakePrintable(v reflect.Value) {
	switch v.Kind() { //nolint:exhaustive // others hold no text
	case reflect.Pointer:
		MakePrintable(v.Elem()) // of nil, that has no kind
	case reflect.Struct:
		for i := range v.NumField() {
			MakePrintable(v.Field(i))
		}
	case reflect.Slice, reflect.Array:
		for i := range v.Len() {
			MakePrintable(v.Index(i))
		}
	case reflect.String:
		if v.CanSet() {
			v.SetString(Printable(v.String()))
		}
	}
}
