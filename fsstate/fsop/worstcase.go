package fsop

// Guarantee says how long a schedule keeps the last good version of a damaged file in the worst
// case: when the damage comes just before the snapshot that would have stayed longer.
type Guarantee struct {
	Age      Time // for how long the version must have existed before the damage
	Survives Time // for how long after the damage a snapshot has it, at least
}

// Guarantees returns what a schedule guarantees while clocks are right. Both fields rise from one
// to the next, and are above 0.
func (s Schedule) Guarantees() []Guarantee {
	if s.Every == 0 {
		return nil
	}
	every := Interval(s)
	rules := s.retentions()
	lastHour := retention{every, uint32(s.perHour())}
	var list []Guarantee
	var best Guarantee
	for _, rule := range append([]retention{lastHour}, rules[:]...) {
		if rule.count == 0 {
			continue
		}
		// Snapshots come and go only at multiples of the interval, which need not divide a period.
		length := max(rule.length, every)
		g := Guarantee{Age: (length + every - 1) / every * every, Survives: Time(rule.count-1) * length / every * every}
		if g.Survives <= best.Survives {
			continue
		}
		if g.Age == best.Age {
			list = list[:len(list)-1]
		}
		list, best = append(list, g), g
	}
	return list
}
