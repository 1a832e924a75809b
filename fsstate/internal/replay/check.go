package replay

import (
	"encoding/binary"

	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

// Check verifies the reply table and the duplicate-request cache.
func Check(r tree.Reader, s *layout.Super, report layout.Report) {
	checkReplies(r, report)
	report.Stray(r, tree.Key{Hi: layout.SessionTag | 1<<32}, tree.Key{Hi: layout.DupTag})
	checkDuplicates(r, s, report)
}

// checkReplies verifies that every recorded reply is complete.
func checkReplies(r tree.Reader, report layout.Report) {
	parts, next := 0, uint32(0)
	var last tree.Key
	end := func() {
		if parts != int(next) {
			report("reply to client %d slot %d: %d parts of %d", uint32(last.Hi), last.Lo>>32, next, parts)
		}
	}
	r.Scan(tree.Key{Hi: layout.SessionTag}, sessionKeyMax(), func(k tree.Key, b []byte) bool {
		part := uint32(k.Lo)
		if part == 0 {
			end()
			if len(b) < sessionHead {
				report("reply to client %d slot %d: no head", uint32(k.Hi), k.Lo>>32)
				parts, next = 0, 0
				return true
			}
			parts, next = sessionParts(int(binary.BigEndian.Uint32(b[8:]))), 0
		}
		if part != next {
			report("reply to client %d slot %d: part %d after %d", uint32(k.Hi), k.Lo>>32, part, next)
		}
		next, last = next+1, k
		return true
	})
	end()
}

// checkDuplicates verifies that the duplicate-request cache holds what its counters say.
func checkDuplicates(r tree.Reader, s *layout.Super, report layout.Report) {
	have := map[uint64][2]uint64{} // machine → answers of each generation
	r.Scan(dupAnswerKey(0, 0, 0), dupAnswerKey(layout.HashMask, 1, 1<<63-1), func(k tree.Key, b []byte) bool {
		if _, a, ok := parseDupAnswer(b); !ok || a.at > s.Last {
			report("duplicate-request cache: answer %x of %d bytes is invalid, or later than the last change", k.Append(nil), len(b))
		}
		n := have[k.Hi&layout.HashMask]
		n[k.Lo>>63]++
		have[k.Hi&layout.HashMask] = n
		return true
	})
	answers := uint64(0)
	r.Scan(dupMachineKey(0), tree.Key{Hi: layout.DupTag | layout.HashMask, Lo: ^uint64(0)}, func(k tree.Key, b []byte) bool {
		machine := k.Hi & layout.HashMask
		m, ok := parseDupMachine(b)
		if n := have[machine]; !ok || k.Lo != 0 || n[m.generation] != m.count || n[1-m.generation] != m.older || m.count+m.older == 0 {
			report("duplicate-request cache: machine %x has record %+v, but %d answers", machine, m, n)
		}
		delete(have, machine)
		answers += m.count + m.older
		return true
	})
	if len(have) > 0 || answers != s.DupCount || answers > s.DupMax {
		report("duplicate-request cache: %d answers, %d counted, %d allowed; %d machines have answers but no record",
			answers, s.DupCount, s.DupMax, len(have))
	}
}
