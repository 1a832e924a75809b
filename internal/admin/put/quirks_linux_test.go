package put

import (
	"context"
	"maps"
	"strings"
	"testing"

	"bfsd/fsstate"
	"bfsd/fsstate/fsop"
	"bfsd/internal/test/kit"
)

// equalsLocal compares names and contents, without the mount and without a Check.
func (m *move) equalsLocal() {
	m.Helper()
	sameContents := func(a, b string) bool { return strings.SplitN(a, " ", 4)[3] == strings.SplitN(b, " ", 4)[3] }
	got, want := m.copied(m.attr("")), m.local(m.from)
	if !maps.EqualFunc(got, want, sameContents) {
		m.Errorf("the copy is\n%q\nand the source\n%q", got, want)
	}
}

func TestNamesThatAreListedWithInodeZeroAreCopiedAndChecked(t *testing.T) {
	m := newMove(t, fsstate.Config{}, "mkdir d e; touch d/1 d/2 e/1 e/2")
	m.throughFUSE(&quirks{listsInodeZero: true})
	m.deletes = true
	m.must(Copy, Check)
	m.has("d d/1 d/2 e e/1 e/2")
	m.sh("touch d/3 d/4")
	m.fails(Check, "d/3: missing", "d/4: missing")
}

func TestInterruptedCallsAreRepeated(t *testing.T) {
	m := newMove(t, fsstate.Config{}, "mkdir d; echo one >d/f; ln d/f g; ln -s g link; touch gone")
	m.throughFUSE(&quirks{interrupts: true})
	m.deletes = true
	m.must(DryRun, Copy)
	m.sh("rm gone")
	m.must(Copy, Check)
	m.equalsLocal()
}

func TestFilesWithOneInodeNumberKeepTheirOwnContents(t *testing.T) {
	for _, inode := range []uint64{0, 7} {
		m := newMove(t, fsstate.Config{}, "echo one >a; echo two >b; ln -s a c; ln -s b d; for f in a b c d; do ln -P $f $f$f; done")
		m.throughFUSE(&quirks{inode: &inode})
		told, err := m.try(Copy)
		kit.Must(t, err)
		m.equalsLocal()
		isLinked := m.attr("a").Ino == m.attr("aa").Ino
		if isLinked != (inode != 0) || isLinked == strings.Contains(told, lostInodes) {
			t.Errorf("with the inode number %d, a hard link is kept: %t\n%s", inode, isLinked, told)
		}
		m.must(Check)
	}
}

func TestDataInFalseHolesAreCopiedAndChecked(t *testing.T) {
	m := newMove(t, fsstate.Config{}, "echo words >f; truncate -s 6 empty; touch -d 2020-01-01 empty")
	m.throughFUSE(&quirks{falseHoles: true})
	m.must(Copy, Check)
	m.equalsLocal()
	m.sh("echo words >empty; touch -d 2020-01-01 empty")
	m.fails(Check, "empty: the contents differ")
}

const (
	oldSpelling = "mkdir Projects; echo old | tee Offer.txt Projects/plan Projects/removed kept a:b"
	newSpelling = "mv Offer.txt offer.txt; mv Projects projects; rm projects/removed a:b; echo newer | tee offer.txt projects/plan"
)

func respelled(t *testing.T) *move {
	m := newMove(t, fsstate.Config{}, oldSpelling)
	m.must(Copy)
	m.sh(newSpelling)
	m.throughFUSE(&quirks{ignoresCase: true})
	return m
}

func TestDeleteRemovesOldSpellingsOfASourceThatIgnoresCase(t *testing.T) {
	m := respelled(t)
	m.must(Copy)
	m.deletes = true
	m.fails(Check, "/to/Offer.txt: only in the cluster", "/to/Projects/removed: only in the cluster", "/to/a:b: only in the cluster")
	m.must(Copy, Check)
	m.equalsLocal()
}

func TestOldSpellingsCountAsLosses(t *testing.T) {
	m := respelled(t)
	var asked string
	m.deletes, m.confirm = true, func(effect string) error {
		asked = effect
		return nil
	}
	m.must(Copy)
	if !strings.Contains(asked, "deletes 4 of the 5 files") {
		t.Errorf("the question is %q", asked)
	}
}

func TestDeleteSparesANameThatReturnsAfterTheListing(t *testing.T) {
	m := newMove(t, fsstate.Config{}, "mkdir d; touch f d/f")
	m.must(Copy)
	m.sh("mv d ../away")
	m.deletes, m.before = true, func(_ context.Context, args fsop.Args) error {
		if args.Kind() == fsop.KindGetPolicy { // the first call after the listing
			m.sh("mv ../away d")
		}
		return nil
	}
	m.must(Copy)
	if n := m.stats.Extra.Load(); n > 0 {
		t.Errorf("%d names were deleted", n)
	}
}
