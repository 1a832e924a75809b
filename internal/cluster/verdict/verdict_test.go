package verdict

import (
	"slices"
	"strings"
	"testing"
	"time"

	"bfsd/replica/observe"
)

type statuses []*observe.Status

func healthy(n int) (all statuses) {
	for id := range n {
		s := &observe.Status{Active: true, Executed: 1000, Committed: 1000, Stable: 896, Root: "ab", Peers: n - 1, ClockMs: 1e12}
		for other := range n {
			if other != id {
				s.Linked = append(s.Linked, uint32(other))
			}
		}
		all = append(all, s)
	}
	return all
}

func unlink(s *observe.Status, id uint32) {
	s.Linked = slices.DeleteFunc(s.Linked, func(other uint32) bool { return other == id })
	s.Peers = len(s.Linked)
}

// twoSay changes the statuses of replicas 0 and 1.
func twoSay(change func(*observe.Status)) func(statuses) {
	return func(all statuses) {
		change(all[0])
		change(all[1])
	}
}

func suspect(what string, age time.Duration, seq uint64) func(statuses) {
	return twoSay(func(s *observe.Status) {
		s.Suspicions = []observe.Suspicion{{Replica: 3, What: what, LastMs: s.ClockMs - age.Milliseconds(), Seq: seq}}
	})
}

func relay(gateways ...observe.Gateway) func(statuses) {
	return twoSay(func(s *observe.Status) { s.Gateways = gateways })
}

// paced takes rates in MiB/s. Replica 2 exaggerates what users write.
func paced(behindMs int64, received, written uint64) func(statuses) {
	return func(all statuses) {
		twoSay(func(s *observe.Status) { s.Rejoin.Pace.Written = written << 20 })(all)
		all[2].Rejoin.Pace.Written = 1 << 60
		all[3].Rejoin.Pace = observe.Pace{BehindMs: behindMs, Received: received << 20}
	}
}

func TestHowManyOfFourMayFail(t *testing.T) {
	for name, test := range map[string]struct {
		harm  func(statuses)
		spare int
		why   string
	}{
		"under load":           {func(s statuses) { s[3].Committed, s[3].Rejoin = 800, observe.Rejoin{Executed: 800, Target: 840} }, 1, ""},
		"behind":               {func(s statuses) { s[3].Rejoin = observe.Rejoin{Executed: 900, Target: 1000} }, 0, "100 batches behind"},
		"behind, unaware":      {func(s statuses) { s[3].Committed = 700 }, 0, "300 batches behind"},
		"seconds behind":       {paced(4000, 0, 3), 0, "at least 4 s behind"},
		"a moment behind":      {paced(2000, 0, 3), 1, ""},
		"a narrow link":        {paced(9000, 2, 3), 0, "receives 2.00 MiB/s, and users write 3.00"},
		"spare bandwidth":      {paced(9000, 4, 3), 0, "at least 9 s behind"},
		"idle users":           {paced(9000, 2, 0), 0, "at least 9 s behind"},
		"two wiped":            {twoSay(func(s *observe.Status) { s.InDoubt = true }), -1, "does not vote"},
		"dead and fetching":    {func(s statuses) { s[2], s[3].Fetching = nil, true }, -1, "fetches"},
		"a disk hangs":         {func(s statuses) { s[3].Stall = observe.Stall{DiskMs: 36000, LoopMs: 9000} }, 0, "its disk has not finished a write for 36 s"},
		"a loop hangs":         {func(s statuses) { s[3].Stall.LoopMs = 9000 }, 0, "event loop has not run for 9 s"},
		"a slow sync":          {func(s statuses) { s[3].Stall.DiskMs = 2000 }, 1, ""},
		"two views":            {twoSay(func(s *observe.Status) { s.View = 1 }), -3, "unlike the others"},
		"a missing link":       {func(s statuses) { unlink(s[0], 1) }, 0, "no connection to each other"},
		"invented links":       {twoSay(func(s *observe.Status) { unlink(s, 3) }), 0, "replica 3 has too few connections"},
		"an old equivocation":  {suspect("equivocation", time.Hour, 1), 0, "suspected by 2"},
		"a recent divergence":  {suspect("diverging_checkpoint", time.Minute, 0), 0, "suspected by 2"},
		"an idle liar":         {suspect("diverging_checkpoint", time.Hour, 896), 0, "suspected by 2"},
		"a repaired state":     {suspect("diverging_checkpoint", time.Hour, 768), 1, ""},
		"a refusal":            {suspect("refused_message", time.Second, 0), 0, "suspected by 2"},
		"an old refusal":       {suspect("refused_message", time.Minute, 0), 1, ""},
		"another beginning":    {twoSay(func(s *observe.Status) { s.OtherBeginning = []uint32{3} }), 0, "replica 3 has told the others that its store is of another beginning"},
		"a slanderous replica": {func(s statuses) { s[3].OtherBeginning = []uint32{0, 0, 1, 2, 99} }, 1, ""},
		"a slow primary":       {suspect("slow_primary", 0, 0), 1, ""},
		"a lie to a gateway":   {relay(observe.Gateway{ID: 100, Liars: 0b1000}), 0, "replica 3 has given wrong replies"},
		"a slanderous gateway": {relay(observe.Gateway{ID: 100, Liars: 0b1100}), 1, ""},
		"one gateway stalls":   {relay(observe.Gateway{ID: 100, Stalled: true}, observe.Gateway{ID: 101}), 0, "get no result"},
		"all gateways stall":   {relay(observe.Gateway{ID: 100, Stalled: true}), -1, "get no result"},
	} {
		all := healthy(4)
		test.harm(all)
		v := Judge(0, all)
		if why := strings.Join(v.Reasons(), "; "); v.Spare != test.spare || !strings.Contains(why, test.why) {
			t.Errorf("%s: %d may fail (%s), want %d (%s)", name, v.Spare, why, test.spare, test.why)
		}
	}
}

// cut takes away all links of a replica.
func cut(all statuses, id int) {
	for _, s := range all {
		if s != nil {
			unlink(s, uint32(id))
		}
	}
	all[id].Linked, all[id].Peers = nil, 0
}

func TestSurvivorsOfAnOutageAreNotBlamed(t *testing.T) {
	for name, harm := range map[string]func(statuses, int){
		"dead":     func(all statuses, id int) { cut(all, id); all[id] = nil },
		"starting": func(all statuses, id int) { cut(all, id); all[id].Rejoin.How = observe.RejoinLoading },
		"isolated": cut,
		"hung":     func(all statuses, id int) { all[id].Stall.DiskMs = 60000 },
		"in doubt": func(all statuses, id int) { all[id].InDoubt = true },
	} {
		for f := 1; f <= 3; f++ {
			for sound := 2; sound <= 2*f; sound++ {
				all := healthy(3*f + 1)
				for id, s := range all {
					s.Active = false // calls wait, so all ask for another view
					if id >= sound {
						harm(all, id)
					}
				}
				v := Judge(0, all)
				blamed := slices.ContainsFunc(v.Replicas[:sound], func(r Replica) bool { return !r.Is(Good) })
				if blamed || v.Spare != sound-(2*f+1) {
					t.Errorf("all but %d of %d are %s: %+v", sound, len(all), name, v)
				}
			}
		}
	}
}

func TestSurvivorsNeedLinksToEachOther(t *testing.T) {
	all := healthy(4)
	for id := 1; id < 4; id++ {
		cut(all, id)
	}
	all[2], all[3] = nil, nil
	if v := Judge(0, all); !v.Replicas[0].Is(CutOff) || !v.Replicas[1].Is(CutOff) {
		t.Errorf("two survivors without a link: %+v", v)
	}
	all[1] = nil
	if v := Judge(0, all); v.Spare != -2 || v.Witnessed {
		t.Errorf("one survivor: %+v", v)
	}
}

func TestFaultyReplicasCondemnNoCorrectOne(t *testing.T) {
	for name, lie := range map[string]func(*observe.Status){
		"progress": func(s *observe.Status) { s.View, s.Committed = 1<<60, 1<<60 },
		"root":     func(s *observe.Status) { s.Root = "cd" },
		"links":    func(s *observe.Status) { unlink(s, 3) },
		"suspicions": func(s *observe.Status) {
			s.Suspicions = slices.Repeat([]observe.Suspicion{{Replica: 3, What: "equivocation"}}, 9)
		},
		"gateways": func(s *observe.Status) {
			s.Gateways = slices.Repeat([]observe.Gateway{{ID: 100, Liars: 0b1000, Stalled: true}}, 9)
		},
	} {
		for f := 1; f <= 3; f++ {
			all := healthy(3*f + 1)
			for _, s := range all[:f] {
				lie(s)
			}
			v := Judge(0, all)
			condemned := slices.ContainsFunc(v.Replicas[f:], func(r Replica) bool { return !r.Is(Good) })
			if condemned || !v.Serves() || v.View != 0 || v.Committed != 1000 {
				t.Errorf("%d lie about %s: %+v", f, name, v)
			}
		}
	}
}
