package main

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

// The list in testdata has a bug for each verdict.
func TestOnlyATestThatPassesWithoutABugCatchesIt(t *testing.T) {
	tier.Check(t)
	root := t.TempDir()
	kit.Must(t, os.CopyFS(root, os.DirFS("testdata")))
	kit.Must(t, os.WriteFile(filepath.Join(root, "go.mod"), []byte("module example\ngo 1.26\n"), 0o644))
	t.Chdir(root)
	var out strings.Builder
	mutate := func(hang time.Duration, names ...string) error {
		return run(t.Context(), options{names: names, record: true, within: time.Hour, hang: hang}, &out)
	}
	kit.Must(t, mutate(time.Hour, "test:*"))
	kit.Must(t, mutate(0, "guard:TestEnds"))
	if mutate(time.Hour, "guard:TestSum", "guard:TestBroken", "guard:TestSkipped", "guard:TestGone") == nil {
		t.Error("bugs that were not caught do not fail the run")
	}
	for _, want := range []string{
		`test:new +caught by sum TestSum/two`,
		`test:outdated +caught by sum TestSum/two`,
		`test:constant +caught by sum TestSum/none`,
		`guard:TestEnds +caught by sum TestEnds \(it hangs\)`,
		`guard:TestSum +NOT CAUGHT .* survives`,
		`guard:TestBroken +NOT CAUGHT .* fails without the bug`,
		`guard:TestSkipped +NOT CAUGHT .* gone or was skipped`,
		`guard:TestGone +NOT CAUGHT .* gone or was skipped`,
	} {
		if !regexp.MustCompile(want).MatchString(out.String()) {
			t.Errorf("no line matches %q:\n%s", want, &out)
		}
	}
	if list := kit.Read(t, listFile); strings.Count(list, "/\tsum TestSum/two\n") != 2 {
		t.Errorf("the list does not record what has caught the bugs:\n%s", list)
	}
}
