package lint

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
)

// goFileName matches the name of a Go file, which may have directories and the wildcard *.
var goFileName = regexp.MustCompile(`[\w*][\w*./-]*\.go\b`)

// checkNamedFiles reports the Go files that the package comment in file names, but that files lacks.
// All paths are relative to the root of the tree. A bare name must be in the package's directory or
// below it. A name with a directory may be the end of any path, such as inodes/sweep.go.
func checkNamedFiles(file, comment string, files []string) []string {
	var violations []string
	for _, name := range goFileName.FindAllString(comment, -1) {
		within := path.Dir(file) + "/"
		if strings.Contains(name, "/") {
			within = ""
		}
		isMeant := func(candidate string) bool {
			return strings.HasPrefix(candidate, within) && endsWithPattern(candidate, name)
		}
		if !slices.ContainsFunc(files, isMeant) {
			violations = append(violations, fmt.Sprintf("%s: the package comment names %s, which does not exist", file, name))
		}
	}
	return violations
}

// endsWithPattern reports whether the last elements of a path match a pattern of path.Match.
func endsWithPattern(file, pattern string) bool {
	elements := strings.Split(file, "/")
	first := max(0, len(elements)-1-strings.Count(pattern, "/"))
	matches, err := path.Match(pattern, path.Join(elements[first:]...))
	return err == nil && matches
}
