package terminal

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"unicode"
)

// The errors of Go's library are recognized by their texts, because most arrive as texts: in a
// replica's status, in a log record, or inside another message. Users' text is recognized by its quotes.

// rewording replaces what a pattern matches. The replacement may refer to its groups.
type rewording struct {
	pattern *regexp.Regexp
	with    string
}

// wordStart is a group that matches before a word, and so neither in a path nor at the apostrophe of "replica's".
const wordStart = `(^|[\s(\[=:,])`

// quotedWord matches what Quote and Go's library have put in quotes, as its second group.
var quotedWord = regexp.MustCompile(wordStart + `(\$?'[^'\n]*'(?:\\''[^'\n]*')*|"(?:[^"\\\n]|\\.)*")`)

// socketCall matches how package net begins an error, as in "read tcp FROM->TO: read: ". Its second
// group is the last address.
func socketCall(operations, address string) *regexp.Regexp {
	return regexp.MustCompile(wordStart + `(?:` + operations + `) (?:tcp|udp)[46]?` + address + `: ` +
		`(?:(?:connect|read|write|writev|bind|listen|accept4?|socket): )?`)
}

const (
	socketAddress    = `(?: (?:\S+->)?(\S+))`
	closedConnection = "the connection was closed"
)

var anySocketCall = rewording{socketCall("dial|read|write|listen|accept", socketAddress+"?"), "$1"}

// endOfData matches io.EOF and io.ErrUnexpectedEOF as a whole clause, and so in no file's name.
var endOfData = regexp.MustCompile(`(?m)(^|: )(?:unexpected )?EOF($|[;,)])`)

func phrase(pattern, with string) rewording {
	return rewording{regexp.MustCompile(wordStart + "(?:" + pattern + ")"), "${1}" + with}
}

var rewordings = []rewording{
	{socketCall("dial", socketAddress), "${1}connecting to $2: "},
	{socketCall("read", socketAddress), "${1}receiving from $2: "},
	{socketCall("write", socketAddress), "${1}sending to $2: "},
	{socketCall("listen|accept", socketAddress), "${1}listening at $2: "},
	anySocketCall,
	phrase(`(?:context deadline exceeded|i/o timeout)(?: \(Client\.Timeout [^)]*\))?`, "no answer before the timeout"),
	phrase(`context canceled`, "interrupted"),
	phrase(`use of closed network connection|http: server closed idle connection`, closedConnection),
	phrase(`remote error: tls: `, "the other side refuses the TLS connection: "),
	phrase(`strconv\.\w+: parsing (".*?"): invalid syntax`, "$2 is not a valid number"),
	phrase(`strconv\.\w+: parsing (".*?"): value out of range`, "$2 is out of range"),
	{endOfData, "${1}the data end too early$2"},
}

// apply rewords a message outside its quotes.
func (r rewording) apply(message string) string {
	var out []byte
	copied := 0
	for _, match := range r.pattern.FindAllSubmatchIndex(blankQuotes(message), -1) {
		out = append(out, message[copied:match[0]]...)
		out = r.pattern.ExpandString(out, r.with, message, match)
		copied = match[1]
	}
	return string(out) + message[copied:]
}

// blankQuotes overwrites all between quotes, and keeps the position of the rest.
func blankQuotes(message string) []byte {
	blanked := []byte(message)
	for _, match := range quotedWord.FindAllStringSubmatchIndex(message, -1) {
		for i := match[4] + 1; i < match[5]-1; i++ {
			blanked[i] = '_'
		}
	}
	return blanked
}

// Message prepares a message for people. It replaces the errors of Go's library, such as "context
// deadline exceeded", by users' words, but nothing in quotes. It keeps the system's own, such as
// "connection refused", for which people search. Each of its lines is Printable, but for tabs.
func Message(message string) string {
	for _, r := range rewordings {
		message = r.apply(message)
	}
	return escape(message, func(r rune) bool { return unicode.IsPrint(r) || r == '\n' || r == '\t' })
}

// ErrorText is Message for an error. It also quotes the paths that package os has put into it.
func ErrorText(err error) string { return Message(quotePaths(err.Error(), err)) }

// quotePaths rewrites the parts of a message that come from an error and its causes.
func quotePaths(message string, err error) string {
	switch e := err.(type) { //nolint:errorlint // errors.As would find only the first of each type
	case *fs.PathError:
		quoted := fs.PathError{Op: e.Op, Path: Quote(e.Path), Err: e.Err}
		return quotePaths(strings.ReplaceAll(message, e.Error(), quoted.Error()), e.Err)
	case *os.LinkError:
		quoted := os.LinkError{Op: e.Op, Old: Quote(e.Old), New: Quote(e.New), Err: e.Err}
		return strings.ReplaceAll(message, e.Error(), quoted.Error())
	case interface{ Unwrap() error }:
		return quotePaths(message, e.Unwrap())
	case interface{ Unwrap() []error }:
		for _, cause := range e.Unwrap() {
			message = quotePaths(message, cause)
		}
	}
	return message
}

// NetworkReason is ErrorText for the error of a connection whose address the caller names.
func NetworkReason(err error) string { return networkReason(err.Error()) }

func networkReason(message string) string {
	message = anySocketCall.apply(message)
	message = rewording{endOfData, "${1}" + closedConnection + "$2"}.apply(message)
	return Message(message)
}
