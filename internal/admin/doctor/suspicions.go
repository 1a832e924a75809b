package doctor

import (
	"fmt"
	"strings"
	"time"

	"bfsd/internal/base/terminal"
	"bfsd/replica/config"
	"bfsd/replica/observe"
)

// suspicion is one replica's complaint about another.
type suspicion struct {
	by, about uint32
	what      string
	text      string
}

// suspicions lists whom the replicas suspect. A faulty replica can add at most one line for each replica and kind of suspicion.
func (s Report) suspicions(cluster *config.Cluster) (all []suspicion) {
	const kinds, longest = 8, 40
	for _, r := range s.Replicas {
		for _, x := range r.Suspicions[:min(len(r.Suspicions), kinds*len(s.Replicas))] {
			// A backup also refuses the time of a proposal that has waited for it, as during an outage.
			// It cannot tell that from a clock that is behind, but a reading of both clocks can.
			if x.What == "bad_choice" && s.clocksAgree(r.ID, x.Replica, cluster.Tunables.ClockSkew()) {
				continue
			}
			what := terminal.Printable(x.What)
			text := fmt.Sprintf("replica %d suspects replica %d: %s (%s%s)", r.ID, x.Replica, what[:min(len(what), longest)], terminal.Count(x.Count, "time"), since(x.LastMs, r.ClockMs))
			all = append(all, suspicion{r.ID, x.Replica, x.What, text})
		}
	}
	return all
}

// since says how long ago the last suspicion arose, by the suspecting replica's own clock: the cause may have been removed since.
func since(last, now int64) string {
	if last == 0 || last > now {
		return ""
	}
	ago := (time.Duration(now-last) * time.Millisecond).Round(time.Second)
	if ago >= time.Hour {
		return fmt.Sprintf(", last %.0f hours ago", ago.Hours())
	}
	return fmt.Sprintf(", last %v ago", ago)
}

// harmless explains the suspicions that a correct replica on an unlucky machine causes.
var harmless = map[string]string{
	"slow_primary": "Its machine, disk or network was slow, and another replica took over as the primary. Look at its load if that happens again.",
	"bad_choice":   "Its clock and that of the replica that suspects it may differ: timedatectl says whether NTP sets them. After an outage this is normal: a proposal that waited for a quorum is old when others see it.",
}

const (
	oneAccuser = "Either it or the replica that suspects it is faulty: compare their logs."
	// With f+1 accusers, at least one of them is correct, but may have another cluster.toml.
	accusers = "First compare the releases (bfsd --version) and cluster.toml (sha256sum) there and on the machines that suspect it: different ones cause this, " +
		"and so does a second machine with its key. If there is none of that, assume an intruder or faulty memory there, and replace this one machine: %s."
)

// accused reports suspected replicas.
func (x *examination) accused(s *Report) {
	all := s.suspicions(x.cluster)
	for id := range uint32(len(s.Replicas)) {
		by := map[uint32]bool{}
		var grave []string
		mild := map[string][]string{}
		for _, said := range all {
			switch {
			case said.about != id:
			case !(observe.Suspicion{What: said.what}).Grave():
				mild[said.what] = append(mild[said.what], said.text)
			default:
				by[said.by] = true
				grave = append(grave, said.text)
			}
		}
		about := fmt.Sprintf("replica %d", id)
		switch {
		case len(by) > x.cluster.F():
			x.find(Wrong, about, fmt.Sprintf(accusers, s.howToReplace(x.cluster, id)), "%d replicas suspect it:\n%s", len(by), strings.Join(grave, "\n"))
		case len(by) > 0:
			x.find(Warning, about, oneAccuser, "it is suspected:\n%s", strings.Join(grave, "\n"))
		}
		for _, what := range []string{"slow_primary", "bad_choice"} {
			if lines := mild[what]; len(lines) > 0 {
				x.find(Warning, about, harmless[what], "it is suspected:\n%s", strings.Join(lines, "\n"))
			}
		}
	}
}
