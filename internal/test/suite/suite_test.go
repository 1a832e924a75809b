package main

import (
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

func source(body string) *fstest.MapFile {
	return &fstest.MapFile{Data: []byte("package p\nimport \"bfsd/internal/test/tier\"\n" + body)}
}

func TestLongTestsAreFound(t *testing.T) {
	names, err := testsOf("long", fstest.MapFS{
		"a/a_test.go": source(`func TestWhole(t *T) { tier.Long(t) }; func TestShort(t *T) {}`),
		"b/b_test.go": source(`func TestPart(t *T) { t.Run("", func(t *T) { tier.Long(t) }) }; func TestSize(t *T) { _ = tier.Pick[uint](1, 2) }`),
	})
	if want := []string{"TestPart", "TestSize", "TestWhole"}; err != nil || !slices.Equal(names, want) {
		t.Errorf("found %q, %v; want %q", names, err, want)
	}
}

func TestLargeTestsAreFoundThroughTheirHelpers(t *testing.T) {
	names, err := largeTests(fstest.MapFS{
		"a/a_test.go": source(`func TestOwn(t *T) { tier.Hours(t) }; func TestLong(t *T) { tier.Long(t); other() }; func other() { other() }
			func TestHelper(t *T) { outer() }; func TestMethod(t *T) { new(site).fill() }; func TestTable(t *T) { _ = rows }`),
		"a/helpers_test.go": source(`func outer() { inner() }; func inner() { outer(); _ = tier.Stretch(1, 2) }
			func (site) fill() { tier.Third() }; var rows = []func(*T){tier.Hours}`),
		"b/b_test.go": source(`func outer() {}; func TestElsewhere(t *T) { outer() }`),
		"c/c_test.go": source(`func TestMain(m *M) { size = tier.Stretch(1, 2) }; func TestAfterMain(t *T) {}`),
	})
	if want := []string{"TestAfterMain", "TestHelper", "TestMethod", "TestOwn", "TestTable"}; err != nil || !slices.Equal(names, want) {
		t.Errorf("found %q, %v; want %q", names, err, want)
	}
}

func TestASizeInASharedPackageIsRefused(t *testing.T) {
	_, err := largeTests(fstest.MapFS{"kit.go": source(`func Fill() { _ = tier.Stretch(1, 2) }`)})
	if err == nil || !strings.Contains(err.Error(), "kit.go:3") {
		t.Errorf("want an error with the line, got %v", err)
	}
	for _, tree := range []fs.FS{fstest.MapFS{"kit.go": source(`func Wait() { _ = tier.Deadline(1, 2) }`)}, os.DirFS("../../..")} {
		if _, err := largeTests(tree); err != nil {
			t.Error(err)
		}
	}
}

func TestATierThatNoTestOwnsIsRefused(t *testing.T) {
	for _, body := range []string{`func helper(t *T) { tier.Long(t) }`, `var seeds = tier.Pick(1, 2)`, `func FuzzIt(f *F) { tier.Long(f) }`} {
		if _, err := testsOf("long", fstest.MapFS{"a_test.go": source(body)}); err == nil || !strings.Contains(err.Error(), "a_test.go:3") {
			t.Errorf("%s: %v", body, err)
		}
	}
	for tier := range selectors {
		names, err := testsOf(tier, os.DirFS("../../.."))
		if err != nil || len(names) == 0 {
			t.Errorf("the tier %s has %d tests: %v", tier, len(names), err)
		}
	}
}

func TestTheReportEndsWithWhatWasLeftOut(t *testing.T) {
	const events = `{"Action":"output","Package":"bfsd/a","Test":"TestA","Output":"    a_test.go:3: this machine lacks root: no namespace\n"}
{"Action":"output","Package":"bfsd/a","Test":"TestB","Output":"    a_test.go:9: this machine lacks jq\n"}
{"Action":"skip","Package":"bfsd/a","Test":"TestA"}
{"Action":"skip","Package":"bfsd/a","Test":"TestB"}
{"Action":"output","Package":"bfsd/a","Test":"TestFails","Output":"    a_test.go:9: this machine lacks git: with BFSD_REQUIRE_ALL\n"}
{"Action":"fail","Package":"bfsd/a","Test":"TestFails"}
{"Action":"skip","Package":"bfsd/a","Test":"TestLong"}
{"Action":"output","Package":"bfsd/a","Output":"processor time: 30.100 2.000\n"}
{"Action":"output","Package":"bfsd/b","Output":"processor time: 1.000 0.000\n"}`
	var r report
	if err := r.read(strings.NewReader(events)); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	r.print(&out)
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	for i, want := range []string{"a took 32 s", "The tests took 33 s", "Tests left out: 1 for lack of jq; 1 for lack of root. "} {
		if len(lines) != 3 || !strings.HasPrefix(lines[i], want) {
			t.Fatalf("line %d of 3 should begin with %q:\n%s", i+1, want, &out)
		}
	}
}

// Two cores have 480 s in four minutes. Compiling and linking the tests takes two thirds of that.
func TestTheBudgetsNamePackagesAndHaveABoundedSum(t *testing.T) {
	var sum float64
	for pkg, seconds := range budgets {
		sum += seconds
		if _, err := os.Stat("../../../" + pkg); err != nil {
			t.Error(err)
		}
	}
	if sum > 160 {
		t.Errorf("the budgets add up to %.0f s: take from one package what you give to another", sum)
	}
}
