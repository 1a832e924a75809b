package put

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"bfsd/fsstate"
	"bfsd/fsstate/fsop"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
	"bfsd/internal/test/tier"
	"bfsd/nfs/billyfs"
)

// tree describes each file below a directory, by its path from there.
type tree map[string]string

func (t tree) names() string { return strings.Join(slices.Sorted(maps.Keys(t)), " ") }

func described(info fs.FileInfo, links uint64, contents string) string {
	if info.IsDir() {
		links = 0
	}
	return fmt.Sprint(info.Mode(), info.ModTime().UnixNano(), links, " ", contents)
}

func (m *move) local(top string) tree {
	all := tree{}
	kit.Must(m, filepath.Walk(top, func(name string, info fs.FileInfo, err error) error {
		if err != nil || name == top {
			return err
		}
		contents, _ := os.Readlink(name)
		if info.Mode().IsRegular() {
			contents = kit.Read(m, name)
		}
		all[name[len(top)+1:]] = described(info, uint64(info.Sys().(*syscall.Stat_t).Nlink), contents) //nolint:unconvert // 32 bits on arm64
		return nil
	}))
	return all
}

func (m *move) copied(top *fsop.Attr) tree {
	all := tree{}
	list, err := billyfs.Caller(m.call).List(handle(top))
	kit.Must(m, err)
	for _, info := range list {
		a := &info.(*billyfs.Info).Attr
		contents, _ := billyfs.Caller(m.call).ReadLink(handle(a))
		if info.Mode().IsRegular() {
			got, err := billyfs.Call[*fsop.ReadResult](m.call, &fsop.Read{Object: handle(a), Count: 100})
			kit.Must(m, err)
			contents = string(got.Data)
		}
		all[info.Name()] = described(info, uint64(a.Nlink), contents)
		if info.IsDir() {
			for name, file := range m.copied(a) {
				all[info.Name()+"/"+name] = file
			}
		}
	}
	return all
}

func (m *move) has(want string) {
	m.Helper()
	if got := m.copied(m.attr("")).names(); got != want {
		m.Errorf("the copy has %q, want %q", got, want)
	}
}

func TestDeleteReplacesOtherTypesAndADryRunListsItsVictims(t *testing.T) {
	m := newMove(t, fsstate.Config{}, "mkdir -p build gone/d real; touch build/o gone/d/f real/f; ln -s real door; ln -s real/f rc")
	m.must(Copy)
	m.sh("rm -r build gone door rc; touch build rc; mkdir door .snapshot")
	m.fails(Copy, "--delete", "--exclude")
	m.deletes, m.exclude = true, []string{".snapshot"}
	told, err := m.try(DryRun)
	kit.Must(t, err)
	victims := strings.Fields(strings.ReplaceAll(told, "would delete /to/", ""))
	slices.Sort(victims)
	if strings.Join(victims, " ") != "build build/o door gone gone/d gone/d/f rc" {
		t.Errorf("the plan is:\n%s", told)
	}
	m.must(Copy, Check)
	m.has("build door rc real real/f")
}

// The names fill several pages, and more files than have turns wait for a deletion.
func TestDeleteHandlesALargeDirectory(t *testing.T) {
	tier.Slow(t)
	m := newMove(t, fsstate.Config{}, "mkdir $(seq 500); touch $(seq -f %g/f 500)")
	m.deletes = true
	m.must(Copy)
	m.sh("rm -r *; touch $(seq 250)")
	m.mounted = m.from + "/" // no file stays
	m.must(Copy)
	m.has(m.local(m.from).names())
}

func TestDeleteRefusesAnEmptySource(t *testing.T) {
	m := newMove(t, fsstate.Config{}, "touch f")
	m.must(Copy)
	m.deletes, m.exclude = true, []string{"*.o"}
	for _, script := range []string{"rm f", "mkdir lost+found", "touch a.o"} {
		m.sh(script)
		m.fails(DryRun, "is it mounted?")
		m.fails(Copy, "is it mounted?")
		m.has("f")
	}
}

func TestDeleteLeavesAnExportWhole(t *testing.T) {
	m := newMove(t, fsstate.Config{Exports: []fsop.Export{{Path: "/"}, {Path: "/to/d"}}}, "mkdir d; touch f d/f")
	m.deletes = true
	m.must(Copy)
	m.sh("rm d/f")
	m.fails(Copy, "may be unmounted")
	m.fails(Check, "may be unmounted")
	m.sh("rm -r d")
	m.fails(Copy, "it is exported")
	m.exclude = []string{"/d"}
	m.must(Copy, Check)
	m.has("d d/f f")
}

func TestDeleteRefusesTheParentOfTheCopyAsItsTarget(t *testing.T) {
	m := newMove(t, fsstate.Config{}, "mkdir home; touch home/f other")
	m.deletes = true
	m.must(Copy)
	m.from += "/home"
	m.fails(Copy, "would remove /to/home")
	m.has("home home/f other")
	m.from += "/"
	m.must(Copy)
	m.has("f")
}

func TestExcludeAndDeleteLeaveTheSameNamesAsRsync(t *testing.T) {
	tier.Slow(t)
	prereq.Program(t, "rsync")
	const patterns = `a a/ /a /a/ b/a /a/b *.o /*.o a/* a/** a/*** **/b /**/a a/**/x.o */a ?.o [xy].o [!x].o [[:digit:]]* \*.o x\y turns/ ??`
	const fill = `mkdir -p a/b/a b/b; touch a/b/a/x.o a/y.o b/a x.o '*.o' 'x\y' 1,2 ü`
	for pattern := range strings.FieldsSeq(patterns) {
		m, theirs := newMove(t, fsstate.Config{}, "touch turns; mkdir gone; cd gone; "+fill), t.TempDir()
		m.must(Copy)
		m.sh("cp -a . " + theirs + "; rm -r gone turns; mkdir turns; " + fill)
		m.deletes, m.exclude = true, []string{pattern}
		m.from += "/"
		m.must(Copy, Check)
		kit.Output(t, exec.Command("rsync", "-a", "--delete", "--exclude", pattern, m.from, theirs))
		if got, want := m.copied(m.attr("")).names(), m.local(theirs).names(); got != want {
			t.Errorf("%s leaves\n%s\nand with rsync\n%s", pattern, got, want)
		}
	}
}

func TestMalformedPatternsAreRefused(t *testing.T) {
	for _, pattern := range []string{"", "/", "./a", "/./a", "../a", "a/.", "a//b", "//a", "[a", "[!]", "[z-a]"} {
		if _, err := ParsePatterns([]string{pattern}); err == nil {
			t.Errorf("%q is accepted", pattern)
		}
	}
}

func TestAPathFromAMessageIsRefusedAsAPatternAndTheAdviceProtectsIt(t *testing.T) {
	m := newMove(t, fsstate.Config{}, "touch f new")
	m.must(Copy)
	m.sh("rm new")
	for _, pattern := range []string{"/to/new", m.from + "/new"} {
		err := RefuseWholePaths([]string{pattern}, m.from+"/", "/to")
		if err == nil || !strings.Contains(err.Error(), "write /new") {
			t.Errorf("%s: %v", pattern, err)
		}
	}
	m.deletes, m.exclude = true, []string{"/new", "/to/", "/tools/a", "to/a"}
	kit.Must(t, RefuseWholePaths(m.exclude, m.from, "/to"))
	m.must(Copy)
	m.has("f new")
	m.sh("mkdir to")
	kit.Must(t, RefuseWholePaths([]string{"/to/new"}, m.from, "/to"))
}

func TestADirectoryThatStaysForItsExcludedFilesIsNamed(t *testing.T) {
	m := newMove(t, fsstate.Config{}, "mkdir -p gone/d; touch f gone/d/x.o")
	m.must(Copy)
	m.sh("rm -r gone")
	m.deletes, m.exclude = true, []string{"*.o"}
	for _, mode := range []Mode{DryRun, Copy, Check} {
		told, err := m.try(mode)
		if err != nil || !strings.Contains(told, "/to/gone: only in the cluster") {
			t.Errorf("mode %d: %v\n%s", mode, err, told)
		}
	}
}

// shuffle tries random changes, many of which the tree does not allow. No local link resolves.
func (m *move) shuffle(rng *rand.Rand) {
	pick := func() string {
		name := m.from
		for range 1 + rng.IntN(3) {
			name = path.Join(name, string(rune('a'+rng.IntN(3))))
		}
		return name
	}
	for range 25 {
		name := pick()
		switch rng.IntN(8) {
		case 0, 1:
			_ = os.MkdirAll(name, 0o755)
		case 2:
			_ = os.WriteFile(name, fmt.Append(nil, rng.Int()), 0o644)
			_ = os.Chtimes(name, time.Time{}, time.Unix(0, rng.Int64N(1<<60)))
		case 3:
			_ = os.RemoveAll(name)
		case 4:
			_ = os.Rename(pick(), name)
		case 5:
			_ = os.Link(pick(), name)
		case 6:
			_ = os.Symlink("/to-outside/a", name)
		case 7:
			_ = os.Chmod(name, 0o705|fs.FileMode(rng.IntN(8)<<3))
		}
	}
}

// troubledRun may be interrupted, and cannot read one name, below which nothing may be deleted.
func (m *move) troubledRun(rng *rand.Rand) {
	source, before := m.local(m.from), m.copied(m.attr(""))
	closed := strings.Fields(source.names())[rng.IntN(len(source))]
	_ = os.Chmod(path.Join(m.from, closed), []fs.FileMode{0, 0o444, 0o111}[rng.IntN(3)]) // fails for a link
	var left atomic.Int64
	left.Store(rng.Int64N(40))
	m.before = func(_ context.Context, args fsop.Args) error {
		if !args.Kind().ReadOnly() && left.Add(-1) < 0 {
			return errors.New("killed")
		}
		return nil
	}
	undo := m.withoutRoot()
	_, _ = m.try(Copy)
	undo()
	m.before = nil
	_ = os.Chmod(path.Join(m.from, closed), 0o755)
	after := m.copied(m.attr(""))
	for name, file := range before {
		unread := source[closed][0] == 'd' && strings.HasPrefix(name, closed+"/")
		unfinished := strings.HasPrefix(file, "----------")
		stillThere := strings.HasPrefix(source[name], file[:1]) && !unfinished
		if (unread || stillThere) && after[name] == "" {
			m.Fatalf("%s was deleted while %s was unreadable", name, closed)
		}
	}
}

func TestDeleteEndsEqualAfterRandomChangesAndTouchesNothingElse(t *testing.T) {
	rng := rand.New(rand.NewPCG(tier.Seed(t, tier.Drawn(t)), 0))
	m := newMove(t, fsstate.Config{}, "chmod 755 . ..; mkdir -p a/b; echo precious | tee kept a/a a/b/c")
	kit.Must(t, Run(t.Context(), m, Options{Source: m.from, Target: "/to-outside", Timeout: m.timeout, Tell: func(string) {}}, new(Stats)))
	m.deletes = true
	m.must(Copy)
	outside := func() tree {
		all := m.copied(m.attr(".."))
		maps.DeleteFunc(all, func(name, _ string) bool { return strings.HasPrefix(name+"/", "to/") })
		return all
	}
	untouched := outside()
	for round := range tier.Size(t, tier.Stretch(tier.Pick(15, 200), 1000)) {
		for range rng.IntN(3) {
			m.shuffle(rng)
			m.troubledRun(rng)
		}
		if rng.IntN(2) == 0 {
			m.shuffle(rng)
		}
		want := m.local(m.from)
		m.must(Copy, Check)
		if got := m.copied(m.attr("")); !maps.Equal(got, want) {
			t.Fatalf("round %d: the copy is\n%q\nand the source\n%q", round, got, want)
		}
		if !maps.Equal(outside(), untouched) || !maps.Equal(m.local(m.from), want) {
			t.Fatalf("round %d has changed the source, or files outside the target: %q", round, outside())
		}
	}
}
