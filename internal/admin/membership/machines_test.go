package membership

import (
	"slices"
	"strings"
	"testing"

	"bfsd/internal/admin/doctor"
	"bfsd/replica/config"
	"bfsd/replica/observe"
)

func TestWhichDisksAreTooSmall(t *testing.T) {
	const mib = 1 << 20
	for name, test := range map[string]struct {
		used, limit uint64 // MiB; a small disk has space for 100
		small       int
		shrink      bool
		want        int
	}{
		"smaller than the size, with space to spare": {used: 50, small: 1},
		"nearly full":                  {used: 95, small: 1, want: 1},
		"like the full ones before":    {used: 105, limit: 105, small: 1},
		"one that stays, and may lie":  {used: 200, small: 1, shrink: true},
		"two that would set the limit": {used: 200, small: 2, shrink: true, want: 2},
	} {
		s, planned := healthy(), make([]doctor.Replica, 4)
		s.now.Tunables, s.next[0].New = config.DefaultTunables(), !test.shrink
		if test.shrink {
			s.now = groupAt("a b c d e f g").in(s.now)
		}
		for id := range s.answers {
			s.answers[id].Files = &observe.FileUse{Bytes: test.used * mib, BytesMax: 1024 * mib, DiskRoom: test.limit * mib}
		}
		for id := range test.small {
			planned[id].Disk = &observe.DiskUse{Bytes: 200 * mib, FreeBytes: 600 * mib}
		}
		if got := s.smallDisks(planned); len(got) != test.want {
			t.Errorf("%s: got %q", name, got)
		}
	}
}

func TestWhenAGatewaysLinksForbidTheReplacementOfReplicaZero(t *testing.T) {
	for name, test := range map[string]struct {
		linked  []int
		despite []uint32
		want    int
	}{
		"to all that stay":      {linked: []int{1, 2, 3}},
		"a bare quorum":         {linked: []int{0, 1, 2}, want: 1},
		"a liar is overruled":   {linked: []int{0, 1, 2}, despite: []uint32{3}},
		"a liar has made it up": {linked: []int{1}},
	} {
		s := healthy()
		s.next[0].New, s.despite = true, test.despite
		for _, id := range test.linked {
			s.answers[id].Gateways = []observe.Gateway{{ID: 100}}
		}
		if got := s.gatewaysAtRisk(); len(got) != test.want || len(got) > 0 && !strings.Contains(got[0], "--despite 3") {
			t.Errorf("%s: got %q", name, got)
		}
	}
}

func TestANewcomerNeedsTheClustersDurability(t *testing.T) {
	s := healthy()
	s.now.Durability, s.next[0].New = config.Disk, true
	planned := slices.Clone(s.answers)
	planned[0].Epoch = &observe.EpochStatus{Joining: &observe.Joining{}}
	for durability, want := range map[string]int{"disk": 0, "os": 1} {
		planned[0].Durability = durability
		if got := s.misconfigured(planned, 0); len(got) != want {
			t.Errorf("%s: got %q", durability, got)
		}
	}
}
