package fsstate

import (
	"fmt"
	"testing"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
	"bfsd/internal/test/tier"
)

// stepsOf returns how many steps of Upkeep a command leaves.
func (w *world) stepsOf(command fsop.Args) (steps int) {
	must[fsop.Result](w, superuser, command)
	for more := true; more; steps++ {
		more = must[*fsop.UpkeepResult](w, superuser, &fsop.Upkeep{}).More
	}
	return steps
}

// makeScatteredTree is makeTree by writers in all directories at once, so the files of each lie far apart.
func (w *world) makeScatteredTree(name string, files, inDir int) (all []placedFile) {
	top, dirs := w.mkdir(alice, w.root(), name, 0o755), make([]fsop.Handle, files/inDir)
	for i := range dirs {
		dirs[i] = w.mkdir(alice, top, fmt.Sprint(i), 0o755)
	}
	all = make([]placedFile, files)
	for i := range files {
		dir := i % len(dirs)
		f := placedFile{dirs[dir], w.create(alice, dirs[dir], fmt.Sprint(i), 0o644), fmt.Sprint(i)}
		w.write(alice, f.file, 0, "old")
		all[dir*inDir+i/len(dirs)] = f
	}
	return all
}

// snapshotJobs returns the steps of restores and of a deletion, in a tree with so many files.
func snapshotJobs(t *testing.T, files int) map[string]int {
	w := newSnapshotWorld(t, Config{})
	all := w.makeScatteredTree("top", files, 20)
	w.takeSnapshot("s")
	restore := func(to, undo string) int {
		return w.stepsOf(signedSnapshotCommand(w.fs, fsop.SnapshotCommand{Restore: &fsop.RestoreCommand{Snapshot: "s", Path: "/top", To: to, Undo: undo}}))
	}
	steps := map[string]int{}
	for i := 0; i < files; i += 10 {
		w.overwrite(all[i])
	}
	steps["restoring a tenth"] = restore("", "a")
	steps["restoring a copy"] = restore("/copy", "b")
	for _, f := range all {
		must[fsop.Result](w, alice, &fsop.Remove{Dir: f.dir, Name: f.name})
	}
	steps["restoring all"] = restore("", "c")
	steps["deleting"] = w.stepsOf(signedSnapshotSetCommand(w.fs, fsop.SnapshotSetCommand{Delete: []string{"s", "a", "b", "c"}}))
	w.wantRestored(all)
	return steps
}

// A step reads in inodes.PlacesMax places. All of a small tree lies in about that many, so its files
// share them, and ten times the files take up to thirty times the steps. That ends when each file is a
// place of its own. From there on the cost is linear.
func TestTheStepsOfRestoresAndDeletionsGrowAsTheFiles(t *testing.T) {
	tier.Long(t)
	keepPages(t)
	const small, medium, factor = 300, 9000, 3
	steps := map[int]map[string]int{}
	for _, files := range []int{small, medium, factor * medium} {
		steps[files] = snapshotJobs(t, files)
		t.Logf("%d files: %v", files, steps[files])
		for job, n := range steps[files] {
			if n > 2*files/inodes.PlacesMax {
				t.Errorf("%s takes %d steps with %d files", job, n, files)
			}
		}
	}
	for job, n := range steps[medium] {
		if large := steps[factor*medium][job]; large > factor*n*11/10 {
			t.Errorf("%s takes %d steps, and with %d times the files %d", job, n, factor, large)
		}
	}
}
