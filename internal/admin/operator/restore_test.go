package operator

import (
	"errors"
	"path/filepath"
	"testing"

	"pgregory.net/rapid"

	"bfsd/fsstate/fsop"
)

// An operator repeats a command that was interrupted. No replica orders steps here, so the restore runs until FinishRestore.
func TestARepeatedRestoreJoinsTheRunningOne(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newTown(t, filepath.Join("none", "needed"))
		_, err := w.ChangeSnapshots(func(_ *fsop.GetSnapshotsResult, command *fsop.SnapshotSetCommand) error {
			command.Create = "evening"
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		command := fsop.RestoreCommand{Snapshot: "evening", Path: rapid.SampledFrom(directories).Draw(t, "path")}
		first, err := w.BeginRestore(command)
		if err != nil {
			t.Fatal(err)
		}
		if again, err := w.BeginRestore(command); err != nil || again != first {
			t.Fatalf("the same restore again: %+v, %v; want %+v", again, err, first)
		}
		if _, err := w.BeginRestore(fsop.RestoreCommand{Snapshot: "evening", Path: "/", To: "/copy"}); !errors.Is(err, errRestoring) {
			t.Fatalf("another restore meanwhile: %v", err)
		}
		if end, err := w.FinishRestore(first, func(fsop.RestoreProgress) {}); err != nil || end.Progress.State != fsop.RestoreDone {
			t.Fatalf("the restore ends with %+v, %v", end, err)
		}
		if next, err := w.BeginRestore(command); err != nil || next.Undo == first.Undo {
			t.Fatalf("the same restore after its end: %+v, %v; want a snapshot of its own", next, err)
		}
	})
}
