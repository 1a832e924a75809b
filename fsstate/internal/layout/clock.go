package layout

import (
	"math"

	"bfsd/fsstate/fsop"
)

// A state has two clocks, both driven by the agreed times of operations:
//
//   - Wall is for file times. It follows the agreed times, also if they go back far: after a clock
//     that was hours ahead is corrected, files must not get future times until real time has caught
//     up, or rsync and make misjudge which files have changed.
//   - Last is for everything else: locks, and answers to repeated calls. It never goes back. From
//     LevelAccess on it advances by as much as Wall, so it measures how long something has lasted
//     although clocks are corrected.
//
// At level 1 both are the latest agreed time, or if that is not later, a nanosecond more
// than before.

const (
	// wallSlack is how far agreed times may go back before file times follow. The clocks of two
	// correct primaries differ by up to twice clock_skew_ms, so by 20 seconds with the default.
	wallSlack = fsop.Time(20e9)
	// wallSlackData is wallSlack below LevelAccess.
	wallSlackData = fsop.Time(300e9)
)

// Tick advances the clocks for the next change (see PROTOCOL.md, "Time") and returns the time for
// files.
func (s *Super) Tick(now fsop.Time) fsop.Time {
	if s.FeatureLevel < fsop.LevelAccess {
		return s.tickData(now)
	}
	before := s.WallTime()
	agreed := before - s.Ahead
	if now = min(now, fsop.AgreedMax); now <= 0 { // null requests have no time
		now = agreed
	}
	s.Wall = now
	if agreed-wallSlack <= now && now <= before {
		s.Wall = max(before+1, min(before+progress(now-agreed), now+wallSlack+fsop.Second))
	}
	s.Ahead = s.Wall - now
	s.Last += min(max(1, s.Wall-before), math.MaxInt64-s.Last)
	return s.Wall
}

// progress returns how far file times advance while they are ahead, because the present primary's
// clock is behind an earlier one's. They must not go back, or make takes a new source for older
// than its object. Nor may they stand still: rsync compares seconds, and would take a file for
// unchanged if both its edits were in the same one. So they go on, a tenth slower, until the agreed
// time has caught up. If that went back, nobody knows how much time has passed. Then a second
// suffices, and after a pause as well.
func progress(passed fsop.Time) fsop.Time {
	if passed < 0 || passed >= fsop.Second {
		return fsop.Second
	}
	return passed - passed/10
}

// tickData is Tick below LevelAccess.
func (s *Super) tickData(now fsop.Time) fsop.Time {
	before := s.WallTime()
	last := now
	if last <= s.Last && s.Last < math.MaxInt64 {
		last = s.Last + 1
	}
	s.Last = max(s.Last, last)
	if s.FeatureLevel < fsop.LevelData {
		return s.Last
	}
	s.Wall = now
	if now > before-wallSlackData && now <= before || now <= 0 {
		s.Wall = before + 1
	}
	s.Wall = min(s.Wall, s.Last)
	return s.Wall
}

// WallTime returns the latest time for files.
func (s *Super) WallTime() fsop.Time {
	if s.Wall == 0 { // no operation has been executed under LevelData
		return s.Last
	}
	return s.Wall
}

// LastAt returns what Last is at an agreed time, before the next change.
func (s *Super) LastAt(now fsop.Time) fsop.Time {
	if s.FeatureLevel < fsop.LevelAccess {
		return max(now, s.Last)
	}
	return s.Last + max(0, min(now, fsop.AgreedMax)-s.WallTime())
}

// TimeOfDay converts a time by Last to one that can be compared with clocks.
func (s *Super) TimeOfDay(last fsop.Time) fsop.Time {
	if s.FeatureLevel < fsop.LevelAccess {
		return last
	}
	return last - (s.Last - s.WallTime())
}
