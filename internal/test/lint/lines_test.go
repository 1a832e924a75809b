package lint

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
)

// beforeTheRule is the last commit that renamed things all over the code. Its dense lines are older than the rule, and
// stay until somebody changes them.
const beforeTheRule = "34a5c0fb5067bb6445b28cb440077f5d9bd60e23"

func TestNewLinesTakeOneStepEach(t *testing.T) {
	const root = "../../.."
	git := func(args ...string) (string, error) {
		out, err := exec.CommandContext(t.Context(), "git", append([]string{"-C", root}, args...)...).Output()
		return string(out), err
	}
	goFiles := func(args ...string) []string {
		out, err := git(append(args, "-z", "--", "*.go")...)
		kit.Must(t, err)
		return strings.FieldsFunc(out, func(r rune) bool { return r == 0 })
	}
	prereq.History(t, beforeTheRule)

	var old, now []denseLine
	for _, name := range goFiles("diff", beforeTheRule, "--name-only", "--no-renames", "--diff-filter=a") {
		source, err := git("show", beforeTheRule+":"+name)
		kit.Must(t, err)
		old = append(old, mustFindDense(t, name, source)...)
	}
	changed := goFiles("diff", beforeTheRule, "--name-only", "--no-renames", "--diff-filter=d")
	untracked := goFiles("ls-files", "--others", "--exclude-standard")
	for _, name := range append(changed, untracked...) {
		source, err := os.ReadFile(filepath.Join(root, name))
		kit.Must(t, err)
		now = append(now, mustFindDense(t, name, string(source))...)
	}
	for _, line := range newDenseLines(old, now) {
		t.Errorf("%v: %s: %s", line.place, line.advice, line.code)
	}
}

func mustFindDense(t *testing.T, name, source string) []denseLine {
	t.Helper()
	found, err := denseLines(name, source)
	kit.Must(t, err)
	return found
}

func denseIn(t *testing.T, body string) []denseLine {
	t.Helper()
	return mustFindDense(t, "x.go", "package p\nfunc f() {\n"+body+"\n}")
}

func TestTheRuleForLinesSeesViolations(t *testing.T) {
	for body, want := range map[string]int{
		"if a, b = 1, 2; c {}":            1,
		"if n++; n > 1 {}":                1,
		"if n += 2; n > 1 {}":             1,
		"if s = append(s, 1); c {}":       1,
		"if lock(); c {}":                 1,
		"if a {} else if w.x = 1; c {}":   1,
		"if x, err = 1, g(); err != z {}": 1,
		"return a && b || c":              1,
		"for a || b && c {}":              1,
		"if x, err := g(); err != nil {}": 0,
		"if w.x, err = g(); err != z {}":  0,
		"if x, ok = m[k]; ok {}":          0,
		"return (a && b) || c":            0,
		"return a && (b || c) && d":       0,
	} {
		if found := denseIn(t, body); len(found) != want {
			t.Errorf("%s: got %v, want %d violations", body, found, want)
		}
	}
}

func TestOnlyUnchangedDenseLinesAreExcused(t *testing.T) {
	const line = "if n++; n > 1 {}\n"
	for body, want := range map[string]int{
		line:                    0,
		"if a {\n" + line + "}": 0,
		"if n++; n > 2 {}":      1,
		line + line:             1,
	} {
		if added := newDenseLines(denseIn(t, line), denseIn(t, body)); len(added) != want {
			t.Errorf("%s: got %v, want %d violations", body, added, want)
		}
	}
}
