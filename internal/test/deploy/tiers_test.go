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

// emptyTree has the Makefiles, and builds and installs nothing.
func emptyTree(t *testing.T) string {
	t.Helper()
	tree := t.TempDir()
	copyMakefiles(t, tree)
	for _, program := range []string{"tools/go", ".ci/long-deps", ".ci/bench-deps"} {
		kit.Write(t, tree+"/"+program, "#!/bin/sh\n", 0o755)
	}
	return tree
}

// makeIn runs make, and returns the sorted words that its parts have added to bin/ran.
func makeIn(t *testing.T, tree string, args ...string) (ran []string, out []byte, err error) {
	t.Helper()
	kit.Write(t, tree+"/bin/ran", "", 0o644)
	cmd := exec.CommandContext(t.Context(), prereq.Program(t, "make"), args...)
	cmd.Dir = tree
	cmd.Env = []string{"PATH=" + tree + "/tools:" + os.Getenv("PATH")}
	out, err = cmd.CombinedOutput()
	return slices.Sorted(strings.FieldsSeq(kit.Read(t, tree+"/bin/ran"))), out, err
}

// wordsOfParts lets each part of a target print a word instead of running its tests.
func wordsOfParts(t *testing.T, tree, word string, args ...string) []string {
	t.Helper()
	ran, out, err := makeIn(t, tree, append(args, "RUN=echo "+word+" >>bin/ran")...)
	if err != nil || len(ran) == 0 {
		t.Fatalf("make %s ran %q: %v\n%s", args, ran, err, out)
	}
	return slices.Compact(ran)
}

func TestEachTierHasThePartsOfTheOneBefore(t *testing.T) {
	tree := emptyTree(t)
	kit.Write(t, tree+"/.ci/deps", "#!/bin/sh\n", 0o755)
	kit.Write(t, tree+"/.ci/platform-deps", "#!/bin/sh\n", 0o755)
	kit.Write(t, tree+"/bin/debian.tar", "", 0o644)
	var before []string
	for _, target := range []string{"test", "check", "test-long", "test-hours"} {
		parts := wordsOfParts(t, tree, "$(@F)", target)
		for _, part := range before {
			if !slices.Contains(parts, part) {
				t.Errorf("make %s lacks the part %s", target, part)
			}
		}
		before = parts
	}
}

func TestOnlyTheLaterTiersDrawTheirSeed(t *testing.T) {
	tree := emptyTree(t)
	seeds := func(args ...string) []string {
		return wordsOfParts(t, tree, "$$BFSD_COMMIT_SEED $$RAPID_SEED", args...)
	}
	for args, want := range map[string]string{"test": "1", "check": "1", "check SEED=7": "1", "test-long SEED=7": "7", "test-long BFSD_COMMIT_SEED=7": "7"} {
		if got := seeds(strings.Fields(args)...); !slices.Equal(got, []string{want}) {
			t.Errorf("make %s has the seeds %q, want %s", args, got, want)
		}
	}
	first, second := seeds("test-long"), seeds("test-long")
	if len(first) != 1 || slices.Equal(first, second) {
		t.Errorf("two runs of make test-long have the seeds %q and %q, want one new seed for each", first, second)
	}
}

func TestTheBuildHasTheProfileUnlessGoflagsSayNo(t *testing.T) {
	tree := emptyTree(t)
	kit.Write(t, tree+"/tools/go", `#!/bin/sh
case $1 in
env) echo "$GOFLAGS" ;;
build) echo "$GOFLAGS" "$@" >bin/ran ;;
esac
`, 0o755)
	for args, want := range map[string]string{"build": "cmd/bfsd/default.pgo", "build GOFLAGS=-pgo=off": "-pgo=off"} {
		words, out, err := makeIn(t, tree, strings.Fields(args)...)
		flags := strings.Join(words, " ")
		if err != nil || strings.Count(flags, "-pgo=") != 1 || !strings.Contains(flags, want) {
			t.Errorf("make %s has the flags %s, want %s: %v\n%s", args, flags, want, err, out)
		}
	}
}

func TestTheThirdTierResumes(t *testing.T) {
	tree := emptyTree(t)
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
		parts, out, err := makeIn(t, tree, append(strings.Fields(step.args), "hours=hours/a hours/b", "RUN="+part)...)
		ran := strings.Join(parts, " ")
		if ran != step.ran || (err != nil) != strings.Contains(step.args, "FAILS") {
			t.Fatalf("make %s ran %q, want %q: %v\n%s", step.args, ran, step.ran, err, out)
		}
	}
}
