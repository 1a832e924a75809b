package main

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"text/tabwriter"
	"time"

	"bfsd/fsstate"
	"bfsd/internal/exit"
	"bfsd/internal/operator"
	"bfsd/internal/terminal"
)

// firstSchedule is that of a new cluster. It keeps little, because snapshots hold on to what users delete. Replicas make their first state
// with it, so it must never change for the rules that have it.
var firstSchedule = fsstate.Schedule{Every: 3600, Hourly: 6, Daily: 2}

// firstScheduleText tells the maker of a cluster about it.
var firstScheduleText = "Old files are in .snapshot of every directory: " + scheduleWords(firstSchedule) + ". bfsd snapshot schedule --off ends that."

type snapshotCmd struct {
	List     snapshotListCmd     `cmd:"" help:"Print the snapshots, how much they hold, and the schedule."`
	Create   snapshotCreateCmd   `cmd:"" help:"Take a snapshot that stays until it is deleted."`
	Delete   snapshotDeleteCmd   `cmd:"" help:"Delete snapshots, and free their room."`
	Schedule snapshotScheduleCmd `cmd:"" help:"Change when snapshots are taken, and how many stay."`
}

func (snapshotCmd) Help() string {
	return `A snapshot shows all files as they were at one moment. Users find them in the hidden directory .snapshot of every directory, and copy old files back by themselves. No client can change or delete a snapshot, not even as root: that takes an operator's key.

  bfsd snapshot schedule --every 1h --hourly 24 --daily 14 --weekly 8
  bfsd snapshot create before-upgrade
  bfsd snapshot list

A snapshot takes room only for what has changed or gone since. Upgrade all gateways to release 0.3 before the first one.`
}

type snapshotListCmd struct {
	operatorFlags
	JSON bool `name:"json" help:"Print one JSON object instead of a table."`
}

func (c snapshotListCmd) Run(p *process) error {
	o, err := c.open(p)
	if err != nil {
		return err
	}
	defer o.Close()
	now, err := o.Snapshots()
	if err != nil {
		return err
	}
	if c.JSON {
		s := now.Schedule
		return p.printJSON(map[string]any{
			"snapshots": describeSnapshots(now), "bytes": now.Bytes,
			"schedule": map[string]uint32{"every_seconds": s.Every, "hourly": s.Hourly, "daily": s.Daily, "weekly": s.Weekly},
		})
	}
	if len(now.Snapshots) == 0 {
		fmt.Fprintf(p.stdout, "there are no snapshots; bfsd snapshot create NAME takes one\n%s\n", scheduleText(now))
		return nil
	}
	w := tabwriter.NewWriter(p.stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "name\ttaken\tby\tholds\twith all older ones")
	sum := uint64(0)
	for _, s := range now.Snapshots {
		by := "operator"
		if s.Scheduled {
			by = "schedule"
		}
		sum += s.Bytes
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\n", s.Name, localTime(s.Taken), by, terminal.Size(s.Bytes), terminal.Size(sum))
	}
	fmt.Fprintf(w, "\nbfsd snapshot delete --up-to NAME frees at least what the last column says\n%s\n", scheduleText(now))
	return w.Flush()
}

func localTime(t fsstate.Time) string {
	return time.Unix(0, int64(t)).Format("2006-01-02 15:04:05 MST")
}

func scheduleText(now *fsstate.GetSnapshotsResult) string {
	if now.Schedule.Every == 0 {
		return "no snapshots are taken by themselves; bfsd snapshot schedule --every 1h --hourly 24 begins that"
	}
	if now.Due == 0 {
		return scheduleWords(now.Schedule)
	}
	return fmt.Sprintf("%s; the next at %s", scheduleWords(now.Schedule), localTime(now.Due))
}

func scheduleWords(s fsstate.Schedule) string {
	every := fmt.Sprintf("%d minutes", s.Every/60)
	switch {
	case s.Every == 60:
		every = "minute"
	case s.Every == 3600:
		every = "hour"
	case s.Every%3600 == 0:
		every = fmt.Sprintf("%d hours", s.Every/3600)
	}
	return fmt.Sprintf("a snapshot is taken every %s, and %d hourly, %d daily and %d weekly ones stay", every, s.Hourly, s.Daily, s.Weekly)
}

// orderSnapshots opens the cluster for one order.
func (c operatorFlags) orderSnapshots(p *process, fill func(*fsstate.GetSnapshotsResult, *fsstate.SnapshotOrder) error) (*fsstate.GetSnapshotsResult, error) {
	o, err := c.open(p)
	if err != nil {
		return nil, err
	}
	defer o.Close()
	return o.OrderSnapshots(fill, func(left uint32) {
		p.tell(fmt.Sprintf("freeing the room of deleted snapshots, %d left; the replicas go on if you end this command", left))
	})
}

type snapshotCreateCmd struct {
	Name string `arg:"" placeholder:"NAME" help:"Its name in .snapshot: letters, digits and . - _"`
	operatorFlags
}

func (c snapshotCreateCmd) Run(p *process) error {
	if err := fsstate.CheckSnapshotName(c.Name); err != nil {
		return exit.With(exit.Usage, fmt.Errorf("%q: %w", c.Name, err))
	}
	after, err := c.orderSnapshots(p, func(_ *fsstate.GetSnapshotsResult, order *fsstate.SnapshotOrder) error {
		order.Create = c.Name
		return nil
	})
	if err != nil {
		return err
	}
	i, err := operator.FindSnapshot(after, c.Name)
	if err != nil {
		return fmt.Errorf("another operator has deleted the new snapshot: %w", err)
	}
	fmt.Fprintf(p.stdout, "users find the files of %s in %s/%s of every directory\n", localTime(after.Snapshots[i].Taken), fsstate.SnapshotDir, c.Name)
	return nil
}

type snapshotDeleteCmd struct {
	Names []string `arg:"" optional:"" name:"name" placeholder:"NAME" help:"The snapshots to delete."`
	UpTo  string   `xor:"which" placeholder:"NAME" help:"Delete this snapshot and all older ones."`
	All   bool     `xor:"which" help:"Delete all snapshots. The schedule goes on."`
	operatorFlags
}

func (c snapshotDeleteCmd) Run(p *process) error {
	if named := len(c.Names) > 0; named == (c.UpTo != "" || c.All) {
		return exit.With(exit.Usage, errors.New("which snapshots? Give either their names, --up-to NAME or --all; bfsd snapshot list shows them"))
	}
	var held uint64
	var deleted int
	after, err := c.orderSnapshots(p, func(now *fsstate.GetSnapshotsResult, order *fsstate.SnapshotOrder) (err error) {
		order.Delete, err = c.choose(now)
		held, deleted = now.Bytes, len(order.Delete)
		return err
	})
	if err != nil {
		return err
	}
	fmt.Fprintf(p.stdout, "%d deleted, %s freed; %d left, which hold %s\n",
		deleted, terminal.Size(held-min(held, after.Bytes)), len(after.Snapshots), terminal.Size(after.Bytes))
	return nil
}

// choose returns the names to delete, each once.
func (c snapshotDeleteCmd) choose(now *fsstate.GetSnapshotsResult) (names []string, err error) {
	last, named := -1, map[int]bool{}
	if c.All {
		last = len(now.Snapshots)
	} else if c.UpTo != "" {
		if last, err = operator.FindSnapshot(now, c.UpTo); err != nil {
			return nil, err
		}
	}
	for _, name := range c.Names {
		i, err := operator.FindSnapshot(now, name)
		if err != nil {
			return nil, fmt.Errorf("%w; nothing was deleted", err)
		}
		named[i] = true
	}
	for i, s := range now.Snapshots {
		if i <= last || named[i] {
			names = append(names, s.Name)
		}
	}
	return names, nil
}

type snapshotScheduleCmd struct {
	Every  *time.Duration `placeholder:"TIME" help:"Take a snapshot so often, such as 15m, 1h or 24h. Those of the last hour stay."`
	Hourly *uint32        `placeholder:"N" help:"Keep the first snapshot of each of the last N hours."`
	Daily  *uint32        `placeholder:"N" help:"The same for days, which begin at midnight in UTC."`
	Weekly *uint32        `placeholder:"N" help:"The same for weeks, which begin on Monday."`
	Off    bool           `help:"Take no more snapshots. Those that exist stay until they are deleted."`
	operatorFlags
}

func (snapshotScheduleCmd) Help() string {
	return `Flags that are not given keep their values; without any, the command prints the schedule. Scheduled snapshots that the new schedule does not keep go when it takes its first.`
}

func (c snapshotScheduleCmd) Run(p *process) error {
	changes := c.Every != nil || c.Hourly != nil || c.Daily != nil || c.Weekly != nil
	if c.Off && changes {
		return exit.With(exit.Usage, errors.New("--off ends the schedule: give no other flag of the schedule with it"))
	}
	if _, err := c.change(fsstate.Schedule{Every: 3600}); err != nil { // before anything is ordered
		return err
	}
	var after *fsstate.GetSnapshotsResult
	var err error
	if changes || c.Off {
		after, err = c.orderSnapshots(p, func(now *fsstate.GetSnapshotsResult, order *fsstate.SnapshotOrder) error {
			s, err := c.change(now.Schedule)
			order.Schedule = &s
			return err
		})
	} else {
		var o *operator.Operator
		if o, err = c.open(p); err != nil {
			return err
		}
		defer o.Close()
		after, err = o.Snapshots()
	}
	if err != nil {
		return err
	}
	fmt.Fprintln(p.stdout, scheduleText(after))
	if c.Off && len(after.Snapshots) > 0 {
		fmt.Fprintf(p.stdout, "the snapshots that exist stay, and hold %s; bfsd snapshot delete --all frees that\n", terminal.Size(after.Bytes))
	}
	return nil
}

// change returns a schedule with the flags that were given.
func (c snapshotScheduleCmd) change(s fsstate.Schedule) (fsstate.Schedule, error) {
	if c.Off {
		return fsstate.Schedule{}, nil
	}
	if c.Every != nil {
		if *c.Every < time.Minute || *c.Every%time.Minute != 0 {
			return s, exit.With(exit.Usage, fmt.Errorf("--every %v: the interval must be whole minutes; --off ends the schedule", *c.Every))
		}
		s.Every = uint32(min(*c.Every/time.Second, math.MaxUint32))
	}
	s.Hourly, s.Daily, s.Weekly = *cmp.Or(c.Hourly, &s.Hourly), *cmp.Or(c.Daily, &s.Daily), *cmp.Or(c.Weekly, &s.Weekly)
	if s.Every == 0 {
		return s, exit.With(exit.Usage, errors.New("there is no schedule yet: say how often to take a snapshot, as with --every 1h"))
	}
	if err := s.Check(); err != nil {
		return s, exit.With(exit.Usage, err)
	}
	return s, nil
}
