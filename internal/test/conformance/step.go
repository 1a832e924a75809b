package conformance

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode"
)

// User is an identity for system calls.
type User struct {
	UID, GID uint32
	Groups   []uint32 // supplementary
}

// Users are the users in scripts. Alice owns files. Bob is in her group by his primary group, carol by a supplementary one. Dave
// shares no group with her.
var Users = map[string]User{
	"root":  {},
	"alice": {UID: 1001, GID: 2001, Groups: []uint32{2001, 2011, 2012}},
	"bob":   {UID: 1002, GID: 2001},
	"carol": {UID: 1003, GID: 2003, Groups: []uint32{2099, 2001, 2011}},
	"dave":  {UID: 1004, GID: 2004, Groups: []uint32{2014}},
}

// Step is one system call by one user.
type Step struct {
	As   string // one of Users
	Op   string // one of ops
	Args []string
	Want string // expected outcome: "ok" or an errno's name; empty means that of the reference
}

// Parse parses a step:
//
//	[user:] op argument... [= outcome]
//
// The default user is root. An argument with white space or special characters is a quoted Go string.
func Parse(line string) (Step, error) {
	words, err := split(line)
	if err != nil {
		return Step{}, fmt.Errorf("step %q: %w", line, err)
	}
	s := Step{As: "root"}
	if len(words) > 0 && !words[0].quoted && strings.HasSuffix(words[0].text, ":") {
		s.As = strings.TrimSuffix(words[0].text, ":")
		words = words[1:]
	}
	if n := len(words); n >= 2 && !words[n-2].quoted && words[n-2].text == "=" {
		s.Want = words[n-1].text
		words = words[:n-2]
	}
	if _, ok := Users[s.As]; !ok {
		return Step{}, fmt.Errorf("step %q: no user %q", line, s.As)
	}
	if len(words) == 0 {
		return Step{}, fmt.Errorf("step %q: no operation", line)
	}
	s.Op = words[0].text
	for _, w := range words[1:] {
		s.Args = append(s.Args, w.text)
	}
	op, ok := ops[s.Op]
	if !ok {
		return Step{}, fmt.Errorf("step %q: no operation %q", line, s.Op)
	}
	if len(s.Args) != op.args {
		return Step{}, fmt.Errorf("step %q: %s takes %d arguments", line, s.Op, op.args)
	}
	return s, nil
}

// String returns the text for Parse.
func (s Step) String() string {
	var b strings.Builder
	if s.As != "root" {
		b.WriteString(s.As + ": ")
	}
	b.WriteString(s.Op)
	for _, a := range s.Args {
		b.WriteString(" " + quote(a))
	}
	if s.Want != "" {
		b.WriteString(" = " + quote(s.Want))
	}
	return b.String()
}

type word struct {
	text   string
	quoted bool
}

func split(line string) ([]word, error) {
	var words []word
	for rest := strings.TrimSpace(line); rest != ""; rest = strings.TrimSpace(rest) {
		if rest[0] == '"' {
			quoted, err := strconv.QuotedPrefix(rest)
			if err != nil {
				return nil, errors.New("invalid quoted argument")
			}
			text, _ := strconv.Unquote(quoted) // QuotedPrefix has checked it
			words, rest = append(words, word{text, true}), rest[len(quoted):]
			continue
		}
		end := strings.IndexFunc(rest+" ", unicode.IsSpace)
		words, rest = append(words, word{text: rest[:end]}), rest[end:]
	}
	return words, nil
}

// quote quotes an argument if Parse needs that.
func quote(arg string) string {
	plain := func(r rune) bool { return r > ' ' && r < 0x7f && r != '"' && r != '=' && r != ':' }
	if arg == "" || strings.ContainsFunc(arg, func(r rune) bool { return !plain(r) }) {
		return strconv.Quote(arg)
	}
	return arg
}

// Case is a script. It runs in its own directory, which everybody may write.
type Case struct {
	Name  string   `json:"name"`
	Steps []string `json:"steps"`
}

// Outcome is the result of a system call.
type Outcome struct {
	Err   string `json:"e,omitempty"` // an errno's name; empty on success
	Value string `json:"v,omitempty"` // the returned value or, for watch, the changes
}

func (o Outcome) String() string {
	return cmp.Or(o.Err, o.Value, "ok")
}

// Transcript is the result of a case on one file system.
type Transcript struct {
	Outcomes []Outcome `json:"o"` // of each step
	Tree     []string  `json:"t"` // remaining files, sorted by path
}
