package doctor

import (
	"fmt"
	"slices"
	"time"
)

// clockReading says how far a replica's clock is ahead of this machine's.
type clockReading struct {
	ahead   time.Duration
	precise time.Duration // the reading is off by at most this; 0: there is none
}

// readClock compares the time that a replica told with this machine's, halfway between question and answer.
func readClock(unixMs int64, asked time.Time, took time.Duration) clockReading {
	if unixMs == 0 {
		return clockReading{}
	}
	return clockReading{ahead: time.UnixMilli(unixMs).Sub(asked.Add(took / 2)), precise: took/2 + time.Millisecond}
}

// clocksAgree reports whether the clocks of two replicas were read, and are certainly within limit
// of each other. A faulty replica may name any number.
func (s Report) clocksAgree(a, b uint32, limit time.Duration) bool {
	if int64(max(a, b)) >= int64(len(s.Replicas)) {
		return false
	}
	first, second := s.Replicas[a].clock, s.Replicas[b].clock
	read := first.precise > 0 && second.precise > 0
	return read && (first.ahead-second.ahead).Abs() <= limit-first.precise-second.precise
}

// clocks compares each clock with the median of all, which f liars cannot move at will, and reports those that are far off. Backups
// refuse a primary's time that is off by more than limit. apart is the greatest difference between two replicas; 0 if too few answer for a
// trustworthy median.
func (s Report) clocks(f int, limit time.Duration) (wrong []Finding, apart time.Duration) {
	var all []time.Duration
	var precise time.Duration // of the worst reading, which may be the median
	for _, r := range s.Replicas {
		if r.clock.precise > 0 {
			all = append(all, r.clock.ahead)
			precise = max(precise, r.clock.precise)
		}
	}
	if len(all) < 2*f+1 {
		return nil, 0
	}
	slices.Sort(all)
	median := all[len(all)/2]
	judge := func(about string, off, precise time.Duration) {
		apart := off.Abs() - precise
		if apart <= limit/4 {
			return
		}
		severity := Warning
		if apart > limit {
			severity = Wrong
		}
		wrong = append(wrong, Finding{
			Severity: severity, About: about, What: fmt.Sprintf("its clock is off by %v; replicas refuse a primary whose clock is off by more than %v", off.Round(time.Millisecond), limit),
			Advice: "Run NTP there (chrony, systemd-timesyncd): timedatectl says whether it does.",
		})
	}
	for _, r := range s.Replicas {
		if r.clock.precise > 0 {
			judge(fmt.Sprintf("replica %d", r.ID), r.clock.ahead-median, r.clock.precise)
		}
	}
	judge("this machine", -median, precise)
	return wrong, max(all[len(all)-1]-all[0], time.Millisecond)
}
