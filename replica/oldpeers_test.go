package replica

import "testing"

// ruledBy is a service with some rules in force.
type ruledBy struct {
	RuledService
	version uint32
}

func (s ruledBy) Rules() uint32 { return s.version }

// A faulty replica offers an old protocol version on its links, so that primaries stop waiting for acknowledgements.
func TestNobodyPassesForAReleaseThatTheRulesExclude(t *testing.T) {
	for version, want := range map[uint32]uint64{1: 8, 2: 8, 3: 0, 4: 0} {
		if got := (&rules{service: withDefaults(ruledBy{version: version})}).credible(8); got != want {
			t.Errorf("under rules %d the old replicas are %04b, want %04b", version, got, want)
		}
	}
}
