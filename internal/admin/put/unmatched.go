package put

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"bfsd/internal/base/terminal"
)

// unmatched returns the patterns that no name has matched so far. The manual advises to exclude
// .snapshot just in case, so that is no mistake.
func (p Patterns) unmatched() []string {
	var texts []string
	for _, pattern := range p {
		if !pattern.matched.Load() && pattern.text != ".snapshot" {
			texts = append(texts, pattern.text)
		}
	}
	return texts
}

// warnOfUnmatched names the patterns that exclude nothing. With Delete, the target must have been
// read, too: a pattern may be meant to protect what only the cluster has.
func (r *run) warnOfUnmatched() {
	if len(r.Exclude.unmatched()) == 0 {
		return
	}
	r.counting.Wait()
	if r.ctx.Err() != nil {
		return // not all names were seen
	}
	for _, text := range r.Exclude.unmatched() {
		r.Tell(fmt.Sprintf("WARNING: --exclude %s matches nothing: %s", terminal.Quote(text), r.whyUnmatched(text)))
	}
}

func (r *run) whyUnmatched(pattern string) string {
	source, _ := filepath.Abs(r.Source) // without a working directory, only the advice is poorer
	for _, top := range []string{r.Target, source} {
		if rest, ok := cutEndOf(top, pattern); ok {
			return fmt.Sprintf("patterns apply to the paths below %s, without that directory's own name; write %s", terminal.Quote(top), terminal.Quote("/"+rest))
		}
	}
	why := fmt.Sprintf("no path below %s is like it, outside what is excluded already", terminal.Quote(r.Source))
	if strings.HasPrefix(pattern, "/") {
		why += "; its first / stands for that directory"
	}
	if strings.HasSuffix(pattern, "/") {
		why += "; its last / limits it to directories"
	}
	return why
}

// cutEndOf returns what follows in a pattern that begins with the last names of a directory's path.
func cutEndOf(dir, pattern string) (rest string, ok bool) {
	names := slices.DeleteFunc(strings.Split(dir, "/"), func(name string) bool { return name == "" })
	for i := range names {
		rest, ok = strings.CutPrefix(strings.TrimPrefix(pattern, "/"), strings.Join(names[i:], "/")+"/")
		if ok && rest != "" {
			return rest, true
		}
	}
	return "", false
}
