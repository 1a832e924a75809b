package doctor

import (
	"bfsd/internal/cluster/verdict"
	"bfsd/replica/config"
)

// circumstances returns what the headline needs besides the verdict, by the word of f+1 replicas.
func (s Report) circumstances(cluster *config.Cluster) verdict.Circumstances {
	c := verdict.Circumstances{
		Stale:       s.Stale(cluster.F()),
		PrimaryLost: s.primaryLost(cluster.F()),
		Full:        s.Vouch(func(r *Replica) bool { return r.Up && r.Files != nil && r.Files.Exhausted() }),
		NearlyFull:  s.Vouch(func(r *Replica) bool { return r.Up && r.Files != nil && r.Files.Full() }),
	}
	for _, g := range s.gatewayRows(cluster) {
		if g.MountsHang {
			c.Gateways = append(c.Gateways, g.Name)
		}
	}
	return c
}

// primaryLost reports whether the primary cannot propose. One that merely gives this machine no
// status may work.
func (s Report) primaryLost(f int) bool {
	if !s.Verdict.Witnessed {
		return false
	}
	hangs := s.Replicas[s.Primary].failure == silent || s.Verdict.Replicas[s.Primary].Is(verdict.Hung)
	return hangs || s.abandoned(s.Primary, f)
}
