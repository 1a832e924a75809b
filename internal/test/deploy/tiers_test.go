package deploy_test

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
)

func copyMakefiles(t *testing.T, tree string) {
	t.Helper()
	for _, name := range []string{"Makefile", "bench/bench.mk", "deploy/package/release.mk", "internal/test/tiers.mk", ".ci/goflags", ".ci/tree"} {
		kit.Write(t, tree+"/"+name, kit.Read(t, repoDir+name), 0o755)
	}
}

func TestTheThirdTierResumes(t *testing.T) {
	tree := t.TempDir()
	copyMakefiles(t, tree)
	kit.Write(t, tree+"/tools/go", "#!/bin/sh\n", 0o755)
	kit.Write(t, tree+"/.ci/long-deps", "#!/bin/sh\n", 0o755)
	const part = `echo $(@F) >>bin/ran && test $(@F) != "$(FAILS)" && test $$BFSD_REQUIRE_ALL$$BFSD_REQUIRE_KERNEL_CLIENT = 11`
	for _, step := range []struct{ source, args, ran string }{
		{"old", "test-hours FAILS=a", "a b"},
		{"old", "test-hours", "a"},
		{"old", "test-hours", ""},
		{"old", "hours/b FAILS=b", "b"}, // a failure cancels the earlier pass
		{"old", "test-hours", "b"},
		{"new", "test-hours BRIEF=1", "a b"},
		{"new", "test-hours FUZZTIME=1s", "a b"},
		{"new", "test-hours BFSD_SIZE=1", "a b"},
		{"new", "test-hours GOFLAGS=-short", "a b"},
		{"new", "test-hours WITHOUT=a", "b"},
		{"new", "test-hours WITHOUT=hours/a", ""},
		{"new", "test-hours", "a"},
	} {
		kit.Write(t, tree+"/source", step.source, 0o644)
		kit.Write(t, tree+"/bin/ran", "", 0o644)
		args := append(strings.Fields(step.args), "hours=hours/a hours/b", "RUN="+part)
		cmd := exec.CommandContext(t.Context(), prereq.Program(t, "make"), args...)
		cmd.Dir = tree
		cmd.Env = []string{"PATH=" + tree + "/tools:" + os.Getenv("PATH")}
		out, err := cmd.CombinedOutput()
		ran := strings.Join(slices.Sorted(strings.FieldsSeq(kit.Read(t, tree+"/bin/ran"))), " ")
		if ran != step.ran || (err != nil) != strings.Contains(step.args, "FAILS") {
			t.Fatalf("make %s ran %q, want %q: %v\n%s", step.args, ran, step.ran, err, out)
		}
	}
}
