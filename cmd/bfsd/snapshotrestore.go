package main

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"bfsd/fsstate"
	"bfsd/internal/admin/operator"
	"bfsd/internal/base/terminal"
)

type snapshotRestoreCmd struct {
	Name   string `arg:"" optional:"" placeholder:"NAME" help:"The snapshot."`
	Path   string `arg:"" optional:"" nonempty:"" placeholder:"PATH" help:"A file or directory, from the root of the file system: /home/alice (default: everything)."`
	To     string `nonempty:"" placeholder:"PATH" help:"Put it at this new path, and leave the present one as it is."`
	Force  bool   `aliases:"yes" help:"Restore although files come into another export than they were in."`
	Cancel bool   `help:"Stop the restore that is running, where it is."`
	operatorFlags
}

func (snapshotRestoreCmd) Help() string {
	return `Afterwards PATH is as it was in the snapshot: files that were made in it or moved into it since are gone. A snapshot of the present is taken first, so a restore can be undone.

The replicas do the work, also on a full file system and while users go on working. They finish it if this command ends; bfsd snapshot list shows the progress.`
}

// progressEvery is the time between two lines about a restore's progress.
const progressEvery = 2 * time.Second

func (c snapshotRestoreCmd) operate(p *process, o *operator.Operator) error {
	if c.Cancel {
		return cancelRestore(p, o)
	}
	order, err := o.BeginRestore(fsstate.RestoreOrder{Snapshot: c.Name, Path: cmp.Or(c.Path, "/"), To: c.To, Open: c.Force})
	if err != nil {
		return err
	}
	fmt.Fprintf(p.stdout, "the files as they were before this restore are in the snapshot %s\n", order.Undo)
	told := time.Now()
	end, err := o.FinishRestore(order, func(now fsstate.RestoreProgress) {
		if time.Since(told) >= progressEvery {
			p.tell(progressWords(now) + "; the replicas go on if you end this command")
			told = time.Now()
		}
	})
	if err != nil {
		return fmt.Errorf("the restore has begun, and the replicas go on with it; bfsd snapshot list shows it while it runs: %w", err)
	}
	return reportRestore(p, end)
}

func (c snapshotRestoreCmd) checkFlags() error {
	if c.Cancel != (c.Name == "") || c.Cancel && c.Path+c.To != "" {
		return errors.New("give either the name of a snapshot, which bfsd snapshot list shows, or --cancel alone")
	}
	for _, path := range []string{c.Path, c.To} {
		if _, err := quotaPath(path); err != nil {
			return err
		}
	}
	return nil
}

func reportRestore(p *process, end *fsstate.DescribeSnapshotsResult) error {
	order, done := end.Order, end.Progress
	switch {
	case end.Waiting:
		return fmt.Errorf("the restore waits for space, after %s\nIt goes on by itself when you %s\nTo give up: bfsd snapshot restore --cancel, and then %s",
			progressWords(done), spaceAdvice(end), undoCommand(order))
	case done.State != fsstate.RestoreDone:
		return fmt.Errorf("the restore was cancelled, after %s", progressWords(done))
	}
	fmt.Fprintf(p.stdout, "%s; clients see that within a minute\n", progressWords(done))
	fmt.Fprintln(p.stdout, "mounts of / stay valid; if a client has mounted a directory that this restore has brought back, mount that again")
	fmt.Fprintf(p.stdout, "to undo it: %s\n", undoCommand(order))
	fmt.Fprintf(p.stdout, "the snapshot stays until you delete it: bfsd snapshot delete %s\n", order.Undo)
	if end.Free == 0 {
		fmt.Fprintln(p.stdout, "the file system is full; once you have checked the files, bfsd status names the snapshots to delete")
	}
	if done.Skipped > 0 {
		return fmt.Errorf("the restore has skipped %s that an export or a user has taken; bfsd snapshot diff %s lists the differences", terminal.Count(done.Skipped, "name"), order.Snapshot)
	}
	return nil
}

// spaceAdvice says what gives a waiting restore space. Deleting snapshots frees nothing for live files.
func spaceAdvice(r *fsstate.DescribeSnapshotsResult) string {
	if r.TooLarge {
		return "remove other files, or enlarge the file system: bfsd resize."
	}
	advice := "free space on the replicas' disks, which must hold the copies too, or enlarge the file system if it is used twice over: bfsd resize."
	if r.Order.To == "" {
		advice += fmt.Sprintf(" Or give up the replaced files for ever: bfsd snapshot delete --dry-run %s says what that frees; add the other snapshots after %s.", r.Order.Undo, r.Order.Snapshot)
	}
	return advice
}

func undoCommand(o fsstate.RestoreOrder) string {
	return restoreCommand(fsstate.RestoreOrder{Snapshot: o.Undo, Path: cmp.Or(o.To, o.Path)})
}

func cancelRestore(p *process, o *operator.Operator) error {
	before, err := o.DescribeSnapshots()
	if err != nil {
		return err
	}
	if err := o.CommandSnapshots(func(_ *fsstate.GetSnapshotsResult, command *fsstate.SnapshotCommand) error {
		command.Cancel = true
		return nil
	}); err != nil {
		return err
	}
	last, err := o.DescribeSnapshots()
	if err != nil {
		return err
	}
	if !before.Progress.State.Running() || last.Progress.State != fsstate.RestoreCancelled {
		fmt.Fprintln(p.stdout, "no restore was running")
		return nil
	}
	fmt.Fprintf(p.stdout, "%s has stopped after %s\nfiles may be missing, and one half restored and closed to users; to undo it: %s\n",
		restoreCommand(last.Order), progressWords(last.Progress), undoCommand(last.Order))
	return nil
}

func progressWords(r fsstate.RestoreProgress) string {
	return fmt.Sprintf("%s checked, %d removed, %d restored, %s copied", terminal.Count(r.Checked, "name"), r.Removed, r.Restored, terminal.Size(r.Copied))
}

// restoreCommand returns the command line of an order.
func restoreCommand(o fsstate.RestoreOrder) string {
	line := fmt.Sprintf("bfsd snapshot restore %s %s", o.Snapshot, shownPath(o.Path))
	if o.To != "" {
		line += " --to " + shownPath(o.To)
	}
	return line
}
