package cache

import (
	"testing"

	"bfsd/fsstate"
)

// With several exports, an answer depends on the directories above its object.
func TestALargeDirectoryLearnsTheWayToItsExportAgain(t *testing.T) {
	w := newWorld(t, 1, []fsstate.Export{{Path: "/a"}, {Path: "/b"}})
	dir, _ := w.fill("dir", 1000)
	w.use(&fsstate.Lookup{Dir: dir, Name: "file1"})
	w.other(&fsstate.Mkdir{Dir: w.handles[0], Name: "beside"})
	w.now += 100 * term
	if calls := w.stat(dir, dir, dir, dir, dir); calls != 1 {
		t.Errorf("five reads of its attributes cost %d calls", calls)
	}
}
