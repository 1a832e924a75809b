// Package terminal formats text for people at a terminal.
package terminal

import (
	"fmt"
	"reflect"
	"strings"
	"unicode"
)

// Size formats a number of bytes, such as "1.5 GiB".
func Size(n uint64) string {
	const unit = 1024
	if n < unit {
		return Count(n, "byte")
	}
	value, units := float64(n)/unit, "KMGTPE"
	for value >= unit-0.05 && len(units) > 1 { // it would be rounded to 1024.0
		value, units = value/unit, units[1:]
	}
	return fmt.Sprintf("%.1f %ciB", value, units[0])
}

// Quote quotes an argument for a shell, if necessary.
func Quote(arg string) string {
	if strings.IndexFunc(arg, func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("/._-+=:", r)
	}) < 0 {
		return arg
	}
	return "'" + strings.ReplaceAll(arg, "'", `'\''`) + "'"
}

// QuoteAll quotes each argument, and joins them with spaces.
func QuoteAll(args ...string) string {
	words := make([]string, len(args))
	for i, arg := range args {
		words[i] = Quote(arg)
	}
	return strings.Join(words, " ")
}

// Printable replaces everything but printable ASCII in text that a faulty replica may have written: a terminal could
// obey it.
func Printable(text string) string {
	return strings.Map(func(r rune) rune {
		if r < ' ' || r > '~' {
			return '?'
		}
		return r
	}, text)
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

// Visible keeps a message's lines and replaces other control characters: it may quote a file that somebody else wrote.
func Visible(message string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) && r != '\n' && r != '\t' {
			return '?'
		}
		return r
	}, message)
}
