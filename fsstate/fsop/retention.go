package fsop

import "slices"

// The schedule counts the periods that have a snapshot, not ages, so an outage lets none expire.
// Nobody can tell which of two clocks is the wrong one, so after a jump it keeps what either would
// keep. A clock that is ahead for longer, such as a faulty primary's, makes snapshots expire early
// by no more than it is ahead.

// retention is how many periods of a length keep their first snapshot.
type retention struct {
	length Time
	count  uint32
}

func (s Schedule) retentions() [3]retention {
	return [...]retention{{Hour, s.Hourly}, {Day, s.Daily}, {week, s.Weekly}}
}

// perHour returns how many snapshots are taken in an hour, rounded up.
func (s Schedule) perHour() Time { return (Hour + Interval(s) - 1) / Interval(s) }

// recent says which of so many snapshots, the newest first, stay because they are of the last hour.
func (s Schedule) recent(snapshots int) []bool {
	stays := make([]bool, snapshots)
	for i := range min(Time(snapshots), s.perHour()) {
		stays[i] = true
	}
	return stays
}

// Retains says which snapshots stay, of a list of their times with the one that was taken last
// first.
func Retains(s Schedule, list []Time, now Time) []bool {
	recent := s.recent(len(list))
	stays := slices.Clone(recent)
	if len(list) == 0 {
		return stays
	}
	complete := s.retainAt(list, now, stays)
	// Snapshots from the future count until the present clock has made a whole history of its own.
	if latest := slices.Index(list, slices.Max(list)); !complete || slices.Contains(stays[latest:], true) {
		s.retainAt(list, list[latest], stays)
	}
	for i := 0; i+1 < len(list) && recent[i]; i++ {
		if list[i]-list[i+1] >= 2*Interval(s) {
			s.retainAt(list, list[i+1], stays)
		}
	}
	return stays
}

// retainAt marks the snapshots that stay by a clock that shows now, and reports whether there are
// as many as the schedule keeps. If the clock has passed a period several times, the snapshots of
// the first and of the last pass stay.
func (s Schedule) retainAt(list []Time, now Time, stays []bool) (complete bool) {
	complete = true
	for _, rule := range s.retentions() {
		var periods []Time
		passes := map[Time][]int{} // by period: the first snapshot of each pass
		for i, taken := range slices.Backward(list) {
			if p := period(taken, rule.length); taken <= now && (periods == nil || p != periods[len(periods)-1]) {
				passes[p], periods = append(passes[p], i), append(periods, p)
			}
		}
		slices.Sort(periods)
		periods = slices.Compact(periods)
		complete = complete && len(periods) >= int(rule.count)
		for _, p := range periods[max(0, len(periods)-int(rule.count)):] {
			stays[passes[p][0]], stays[passes[p][len(passes[p])-1]] = true, true
		}
	}
	return complete
}

// Drops returns the names of those snapshots that the schedule deletes once it has begun at a time.
// The list has the oldest first.
func (s Schedule) Drops(snapshots []SnapshotInfo, now Time) (names []string) {
	if s.Every == 0 {
		return nil
	}
	list, called := []Time{NextDue(s, now)}, []string{""}
	for _, info := range slices.Backward(snapshots) {
		if info.Scheduled {
			list, called = append(list, info.Taken), append(called, info.Name)
		}
	}
	stays := s.recent(len(list))
	s.retainAt(list, AgreedMax, stays)
	for i, name := range slices.Backward(called) {
		if !stays[i] {
			names = append(names, name)
		}
	}
	return names
}

// Keeps is Retains below LevelRestore.
func Keeps(s Schedule, list []Time) []bool {
	stays := s.recent(len(list))
	for _, rule := range s.retentions() {
		for i := 0; i < len(list) && rule.count > 0; i++ {
			if i == len(list)-1 || period(list[i+1], rule.length) != period(list[i], rule.length) {
				stays[i] = true
				rule.count--
			}
		}
	}
	return stays
}
