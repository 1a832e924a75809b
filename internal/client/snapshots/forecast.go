package snapshots

import (
	"slices"

	"bfsd/fsstate/fsop"
)

// A snapshot's bytes are what users overwrote or removed until the next one. So the list of
// snapshots is a history of the rate of changes, which all replicas share and no restart loses.

// trend is a way to look at that history. A rate counts once it has lasted for several windows, so
// one large deletion is no trend. The longer it has lasted, the further it is projected.
type trend struct {
	windows         int
	window, horizon fsop.Time
}

var trends = [...]trend{
	{2, fsop.Hour, 2 * fsop.Hour},
	{3, fsop.Hour, 12 * fsop.Hour},
	{3, 6 * fsop.Hour, 3 * fsop.Day},
	{2, fsop.Day, 30 * fsop.Hour},
	{3, fsop.Day, 4 * fsop.Day},
}

// FullIn returns the time within which the scheduled snapshots will take so many free bytes if files
// keep changing as they have; 0 if no trend leads there, or nothing is free. It allows for the
// snapshots that expire meanwhile, but not for growth of the live files.
func FullIn(list *fsop.GetSnapshotsResult, free uint64) fsop.Time {
	if list.Due == 0 || free == 0 {
		return 0
	}
	f := newForecast(list)
	var fastest uint64
	horizon := 0
	for _, t := range trends {
		rate := f.rate(t)
		fastest = max(fastest, rate)
		horizon = max(horizon, f.stepsToTake(free, rate, f.steps(t.horizon)))
	}
	// A long window understates a rate that began within it, so the fastest one gives the time.
	return fsop.Time(f.stepsToTake(free, fastest, horizon)) * f.step
}

// forecast follows a schedule in steps of its interval, but of an hour at least: the snapshots in
// between soon expire.
type forecast struct {
	schedule fsop.Schedule // with step as its interval
	step     fsop.Time
	due      fsop.Time // the end of the present step

	scheduled []fsop.SnapshotInfo  // the newest first
	changed   map[fsop.Time]uint64 // bytes that snapshots hold of each step, by its end
	inherited uint64               // bytes up to which a snapshot takes over those of newer ones that expire
}

func newForecast(list *fsop.GetSnapshotsResult) *forecast {
	f := &forecast{schedule: list.Schedule, changed: map[fsop.Time]uint64{}}
	f.schedule.Every = max(f.schedule.Every, uint32(fsop.Hour/fsop.Second))
	f.step, f.due = fsop.Interval(f.schedule), fsop.NextDue(f.schedule, list.Due-1)
	for _, s := range slices.Backward(list.Snapshots) {
		f.changed[fsop.NextDue(f.schedule, s.Taken)] += s.Bytes
		if s.Scheduled {
			f.scheduled = append(f.scheduled, s)
		}
	}
	// A daily snapshot keeps what it shares with the hourly ones after it. How much that is shows in
	// those whose successors have expired already.
	var thinned []uint64
	for i := 1; i < len(f.scheduled); i++ {
		if f.scheduled[i-1].Taken > fsop.NextDue(f.schedule, f.scheduled[i].Taken)+f.step/2 {
			thinned = append(thinned, f.scheduled[i].Bytes)
		}
	}
	if len(thinned) > 0 {
		slices.Sort(thinned)
		f.inherited = thinned[(len(thinned)-1)/2]
	}
	return f
}

// steps returns how many steps cover a time.
func (f *forecast) steps(span fsop.Time) int { return int((span + f.step - 1) / f.step) }

// rate returns the bytes per step that each of the last windows of a trend has reached. The present
// step is incomplete, so it counts only if that gives more.
func (f *forecast) rate(t trend) uint64 {
	window := f.steps(t.window)
	var most uint64
	for _, end := range []fsop.Time{f.due, f.due - f.step} {
		sums := make([]uint64, t.windows)
		for i := range t.windows * window {
			sums[i/window] += f.changed[end-fsop.Time(i)*f.step]
		}
		most = max(most, slices.Min(sums))
	}
	return most / uint64(window)
}

// stepsToTake returns after how many steps at a rate the snapshots have taken so many more bytes; 0
// if they have not within a limit.
func (f *forecast) stepsToTake(free, rate uint64, limit int) int {
	if rate*uint64(limit) < free {
		return 0
	}
	list := slices.Clone(f.scheduled)
	grows := rate - min(rate, f.changed[f.due])
	for step := range limit {
		if grows >= free {
			return step + 1
		}
		if len(list) > 0 {
			list[0].Bytes += grows
		}
		next := fsop.SnapshotInfo{Taken: f.due + fsop.Time(step)*f.step}
		var freed uint64
		list, freed = f.expire(slices.Insert(list, 0, next))
		free, grows = free-grows+freed, rate
	}
	return 0
}

// expire drops the snapshots that the schedule does not keep from a list with the newest first.
func (f *forecast) expire(list []fsop.SnapshotInfo) (left []fsop.SnapshotInfo, freed uint64) {
	times := make([]fsop.Time, len(list))
	for i := range list {
		times[i] = list[i].Taken
	}
	left = list[:0]
	var passed uint64 // of the dropped snapshots since the last that stays
	for i, stays := range fsop.Keeps(f.schedule, times) {
		s := list[i]
		if !stays {
			passed += s.Bytes
			continue
		}
		taken := min(passed, f.inherited-min(f.inherited, s.Bytes))
		s.Bytes += taken
		left = append(left, s)
		freed += passed - taken
		passed = 0
	}
	return left, freed + passed
}
