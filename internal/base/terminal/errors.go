package terminal

import (
	"regexp"
)

// The errors of Go's library are recognized by their texts, because most arrive as texts: in a
// replica's status, in a log record, or inside another message.

// rewording replaces what a pattern matches. The replacement may refer to its groups.
type rewording struct {
	pattern *regexp.Regexp
	with    string
}

// socketCall matches how package net begins an error, as in "read tcp FROM->TO: read: ". Its groups
// are the operation and the last address.
var socketCall = regexp.MustCompile(`\b(dial|read|write|listen|accept) (?:tcp|udp)[46]?(?: (?:\S+->)?(\S+))?: ` +
	`(?:(?:connect|read|write|writev|bind|listen|accept4?|socket): )?`)

// endOfData matches io.EOF and io.ErrUnexpectedEOF as a whole clause, and so in no file's name.
var endOfData = regexp.MustCompile(`(?m)(^|: )(?:unexpected )?EOF($|[;,)])`)

var socketActivities = map[string]string{
	"dial":   "connecting to",
	"read":   "receiving from",
	"write":  "sending to",
	"listen": "listening at",
	"accept": "listening at",
}

const closedConnection = "the connection was closed"

var rewordings = []rewording{
	{regexp.MustCompile(`(?:context deadline exceeded|i/o timeout)(?: \(Client\.Timeout [^)]*\))?`), "no answer before the timeout"},
	{regexp.MustCompile(`context canceled`), "interrupted"},
	{regexp.MustCompile(`use of closed network connection|http: server closed idle connection`), closedConnection},
	{regexp.MustCompile(`remote error: tls: `), "the other side refuses the TLS connection: "},
	{regexp.MustCompile(`strconv\.\w+: parsing (".*?"): invalid syntax`), "$1 is not a valid number"},
	{regexp.MustCompile(`strconv\.\w+: parsing (".*?"): value out of range`), "$1 is out of range"},
	{endOfData, "${1}the data end too early$2"},
}

// ErrorText returns an error's message in users' words.
func ErrorText(err error) string { return Reword(err.Error()) }

// Reword replaces the errors of Go's library in a message, such as "context deadline exceeded", by
// users' words. It keeps the system's own, such as "connection refused", for which people search.
func Reword(message string) string {
	message = socketCall.ReplaceAllStringFunc(message, func(call string) string {
		parts := socketCall.FindStringSubmatch(call)
		if parts[2] == "" {
			return ""
		}
		return socketActivities[parts[1]] + " " + parts[2] + ": "
	})
	for _, r := range rewordings {
		message = r.pattern.ReplaceAllString(message, r.with)
	}
	return message
}

// NetworkReason is ErrorText for the error of a connection whose address the caller names.
func NetworkReason(err error) string { return networkReason(err.Error()) }

func networkReason(message string) string {
	message = socketCall.ReplaceAllString(message, "")
	message = endOfData.ReplaceAllString(message, "${1}"+closedConnection+"$2")
	return Reword(message)
}
