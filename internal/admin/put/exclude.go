package put

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"

	"bfsd/fsstate/fsop"
	"bfsd/internal/base/terminal"
)

// Patterns select names as the option --exclude of rsync(1) does. Each is matched against a path
// below the source, which begins with a slash, and ends with one if it is a directory's.
// They remember whether they have matched, so each run needs its own.
type Patterns []*exclusion

// exclusion is one pattern.
type exclusion struct {
	text    string
	re      *regexp.Regexp
	matched atomic.Bool
}

// patternToken is a run of stars, a class, an escaped character, or any other character.
var patternToken = regexp.MustCompile(`(?s)\*+|\[[!^]?\]?(?:\[:\w+:\]|\\.|[^\]])*\]|\\.|.`)

// ParsePatterns fails for a pattern that would protect nothing from deletion because of its form.
func ParsePatterns(texts []string) (Patterns, error) {
	var all Patterns
	for _, text := range texts {
		re, err := regexp.Compile(translate(bytewise(text)))
		if err != nil || hasImpossibleName(text) {
			return nil, fmt.Errorf("%s is not a pattern such as *.o, cache/ or /alice/tmp", terminal.Quote(text))
		}
		all = append(all, &exclusion{text: text, re: re})
	}
	return all, nil
}

func hasImpossibleName(pattern string) bool {
	inner := strings.TrimSuffix(strings.TrimPrefix(pattern, "/"), "/")
	names := strings.Split(inner, "/")
	return slices.Contains(names, "") || slices.ContainsFunc(names, fsop.IsDot)
}

// RefuseWholePaths fails for a pattern that begins with the source or the target, as the paths in
// a run's messages do. It would protect nothing, unless the source has that path inside it again.
func RefuseWholePaths(patterns []string, source, target string) error {
	for _, top := range []string{filepath.Clean(source), filepath.Clean(target)} {
		_, err := os.Lstat(filepath.Join(source, top))
		if err == nil || !filepath.IsAbs(top) {
			continue
		}
		for _, pattern := range patterns {
			rest, isBelow := strings.CutPrefix(pattern, top+"/")
			if isBelow && rest != "" {
				return fmt.Errorf("%s would match nothing, because a pattern's first / stands for %s; write %s", terminal.Quote(pattern), terminal.Quote(top), terminal.Quote("/"+rest))
			}
		}
	}
	return nil
}

func translate(pattern string) string {
	begin, end := "/", "/?$"
	if strings.HasPrefix(pattern, "/") || strings.HasPrefix(pattern, "**") {
		begin = "^"
	}
	hasWildcards := strings.ContainsAny(pattern, "*?[")
	if rest, ok := strings.CutSuffix(pattern, "/***"); ok {
		pattern, end = rest, "/"
	} else if rest, ok := strings.CutSuffix(pattern, "/"); ok {
		pattern, end = rest, "/$"
	}
	if !hasWildcards { // then a backslash is an ordinary character
		return begin + regexp.QuoteMeta(pattern) + end
	}
	if strings.HasSuffix(strings.TrimRight(pattern, "*"), "/") { // d/* must not match d/ itself
		last := strings.LastIndex(pattern, "/") + 1
		pattern = pattern[:last] + "?" + pattern[last:]
	}
	return "(?s)" + begin + patternToken.ReplaceAllStringFunc(pattern, translateToken) + end
}

func translateToken(token string) string {
	switch {
	case token == "?":
		return "[^/]"
	case token == "*":
		return "[^/]*"
	case token[0] == '*':
		return ".*"
	case token[0] == '[':
		if rest, negated := strings.CutPrefix(token, "[!"); negated {
			token = "[^" + rest
		}
		class, err := regexp.Compile(token)
		if err != nil {
			return "(" // the pattern must not compile either
		}
		var members []byte
		for c := range rune(256) {
			if c != '/' && class.MatchString(string(c)) {
				members = fmt.Appendf(members, `\x%02x`, c)
			}
		}
		return `[\x00` + string(members) + "]" // no name has a NUL, and no class may be empty
	}
	return regexp.QuoteMeta(strings.TrimPrefix(token, `\`))
}

// bytewise makes a character of each byte, because names need not be UTF-8.
func bytewise(s string) string {
	runes := make([]rune, len(s))
	for i := range runes {
		runes[i] = rune(s[i])
	}
	return string(runes)
}

func (p Patterns) match(at place, isDir bool) bool {
	if len(p) == 0 {
		return false
	}
	name := bytewise(at.below("/"))
	if isDir {
		name += "/"
	}
	excluded := false
	for _, pattern := range p {
		if pattern.re.MatchString(name) {
			pattern.matched.Store(true)
			excluded = true
		}
	}
	return excluded
}
