package auditlog

import "bfsd/fsstate/fsop"

// While approvals are required, the operators' records leave only by age. They lie outside the
// audit log's size, so they push out no others either. A number for each day bounds them instead:
// beyond it, an operator needs approval for harmless commands, too.

// todayMax bounds the chunks that HasRoomToday reads. It is enough for fifty busy operators.
const todayMax = 256

func (v View) isLasting(id fsop.Source) bool {
	return id == fsop.SourceCommands && v.Members.Required() > 1
}

// HasRoomToday reports whether an operator alone has fewer than fsop.HarmlessPerDay records of today.
func (v View) HasRoomToday(signer string) bool {
	b, _ := v.Get(sourceKey(fsop.SourceCommands))
	s, today := parseSource(fsop.SourceCommands, b), v.State.WallTime()/fsop.Day
	records := 0
	for back := range s.next - s.first {
		chunk, r := v.chunk(s.id, s.next-1-back)
		if r.Time/fsop.Day < today {
			break
		}
		if back == todayMax {
			return false
		}
		for r.Cut(&chunk) {
			if r.Name == signer && r.Time/fsop.Day == today {
				records++
			}
		}
	}
	return records < fsop.HarmlessPerDay
}
