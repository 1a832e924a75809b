package main

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"time"

	"bfsd/fsstate"
	"bfsd/internal/exit"
	"bfsd/internal/operator"
	"bfsd/internal/terminal"
)

type snapshotRestoreCmd struct {
	Name   string `arg:"" optional:"" placeholder:"NAME" help:"The snapshot."`
	Path   string `arg:"" optional:"" nonempty:"" placeholder:"PATH" help:"A file or directory, from the root of the file system: /home/alice (default: everything)."`
	To     string `nonempty:"" placeholder:"PATH" help:"Put it at this new path, and leave the present one as it is."`
	Cancel bool   `help:"Stop the restore that is running, where it is."`
	operatorFlags
}

func (snapshotRestoreCmd) Help() string {
	return `Afterwards PATH is as it was in the snapshot: files that were made in it since are gone. A snapshot of the present is taken first, so a restore can be undone.

The replicas do the work, also on a full file system and while users go on working. They finish it if this command ends; type it again to see the progress.`
}

// progressEvery is the time between two lines about a restore's progress.
const progressEvery = 2 * time.Second

func (c snapshotRestoreCmd) Run(p *process) error {
	if err := c.check(); err != nil {
		return exit.With(exit.Usage, err)
	}
	o, err := c.open(p)
	if err != nil {
		return err
	}
	defer o.Close()
	if c.Cancel {
		return cancelRestore(p, o)
	}
	order, err := o.BeginRestore(fsstate.RestoreOrder{Snapshot: c.Name, Path: cmp.Or(c.Path, "/"), To: c.To})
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

func (c snapshotRestoreCmd) check() error {
	if c.Cancel != (c.Name == "") || c.Cancel && c.Path+c.To != "" {
		return errors.New("give either the name of a snapshot, which bfsd snapshot list shows, or --cancel alone")
	}
	for _, path := range []string{c.Path, c.To} {
		if path != "" && !strings.HasPrefix(path, "/") || len(path) > fsstate.PathMax {
			return fmt.Errorf("%.100q: a path begins with / at the root of the file system, and has %d bytes at most", path, fsstate.PathMax)
		}
	}
	return nil
}

func reportRestore(p *process, end *fsstate.DescribeSnapshotsResult) error {
	order, done := end.Order, end.Progress
	switch {
	case end.Waiting:
		return fmt.Errorf("the restore waits for space, after %s\nIt goes on by itself when you enlarge the file system (bfsd resize) or, if bfsd status names them as "+
			"the limit, the replicas' disks. Or give up the replaced files for ever: delete %s and the other snapshots after %s", progressWords(done), order.Undo, order.Snapshot)
	case done.State != fsstate.RestoreDone:
		return fmt.Errorf("the restore was cancelled, after %s", progressWords(done))
	}
	fmt.Fprintf(p.stdout, "%s; clients see that within a minute\n", progressWords(done))
	if order.To == "" {
		fmt.Fprintf(p.stdout, "to undo it, if the path existed: %s\n", restoreCommand(fsstate.RestoreOrder{Snapshot: order.Undo, Path: order.Path}))
	}
	fmt.Fprintf(p.stdout, "the snapshot stays until you delete it: bfsd snapshot delete %s\n", order.Undo)
	if end.Free == 0 {
		fmt.Fprintln(p.stdout, "the file system is full; once you have checked the files, bfsd status names the snapshots to delete")
	}
	if done.Skipped > 0 {
		return fmt.Errorf("%d names were not restored, because an export or a user has taken them; bfsd snapshot diff %s lists the differences", done.Skipped, order.Snapshot)
	}
	return nil
}

func cancelRestore(p *process, o *operator.Operator) error {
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
	if last.Progress.State != fsstate.RestoreCancelled {
		fmt.Fprintln(p.stdout, "no restore was running")
		return nil
	}
	fmt.Fprintf(p.stdout, "%s has stopped after %s\nfiles may be missing or half restored; those from before it are in the snapshot %s\n",
		restoreCommand(last.Order), progressWords(last.Progress), last.Order.Undo)
	return nil
}

func progressWords(r fsstate.RestoreProgress) string {
	return fmt.Sprintf("%d names checked, %d removed, %d restored, %s copied", r.Checked, r.Removed, r.Restored, terminal.Size(r.Copied))
}

// restoreCommand returns the command line of an order.
func restoreCommand(o fsstate.RestoreOrder) string {
	line := fmt.Sprintf("bfsd snapshot restore %s %s", o.Snapshot, shownPath(o.Path))
	if o.To != "" {
		line += " --to " + shownPath(o.To)
	}
	return line
}
