package doctor

import (
	"fmt"
	"slices"
	"strings"

	"bfsd/internal/base/terminal"
	"bfsd/replica/config"
	"bfsd/replica/observe"
)

// ahead counts the replicas that claim a later epoch.
func (s Report) ahead() int {
	return len(s.where(func(r *Replica) bool { return r.Outside == observe.OutsideAhead }))
}

// Stale reports that a correct replica has left the report's epoch, so the report says nothing
// about the cluster's health.
func (s Report) Stale(f int) bool { return s.ahead() > f }

// StaleAdvice says what to do about a report that is Stale.
const StaleAdvice = "Open the replicas' peer ports to this machine. If they are open, copy cluster.toml from the machine that ran bfsd member, and restart a gateway that runs here."

// epochFaults reports a change in progress, and what earlier ones have left undone.
func (s Report) epochFaults(cluster *config.Cluster) (found []Finding) {
	if s.Stale(cluster.F()) {
		return []Finding{{Severity: Wrong, About: "this machine", What: fmt.Sprintf("the replicas have left epoch %d, and it could not follow them", s.Epoch), Advice: StaleAdvice}}
	}
	for i := range s.Replicas {
		r, about := &s.Replicas[i], fmt.Sprintf("replica %d", i)
		if r.Outside != "" && !s.begunTwice(i) {
			severity, advice := s.outsideAdvice(r, cluster)
			found = append(found, Finding{Severity: severity, About: about, What: "it " + s.Verdict.Replicas[i].Why, Advice: advice})
		}
		if r.Epoch != nil && len(r.Epoch.OldKeys) > 0 {
			what := "it says that it could not erase old keys: " + terminal.Quote(fmt.Sprintf("%.300s", strings.Join(r.Epoch.OldKeys, ", ")))
			found = append(found, Finding{Severity: Warning, About: about, What: what, Advice: "Delete them on its machine, where bfsd doctor --id confirms which are old; on Kubernetes, delete its Secret. Its key in force is in its data directory."})
		}
	}
	return append(found, s.changeFaults(cluster)...)
}

func (s Report) outsideAdvice(r *Replica, cluster *config.Cluster) (Severity, string) {
	switch r.Outside {
	case observe.OutsideJoining:
		return Warning, "It votes when the bfsd member command that made its key has finished."
	case observe.OutsideRetired:
		return Wrong, "Check that its --dir is the data directory that has its key. If that is lost: " + s.howToReplace(cluster, r.ID) + "."
	case observe.OutsideBehind:
		return Warning, "It follows by itself once it reaches another replica. If that lasts, look into its log, and give it the current cluster.toml and release."
	default:
		return Warning, "That is normal for a moment during a change. If it lasts, this replica is faulty."
	}
}

// absentGateways has a line for the gateways of cluster.toml that are revoked, and one for those that
// may have missed a change. Replicas cannot tell the latter from gateways that are off, so it is no warning.
func (s Report) absentGateways(cluster *config.Cluster) (lines []string) {
	byState := map[string][]string{}
	for _, g := range s.gatewayRows(cluster) {
		byState[g.State] = append(byState[g.State], g.Name)
	}
	if names := byState[revoked]; len(names) > 0 {
		lines = append(lines, fmt.Sprintf("revoked: %s; the replicas refuse them, so their entries in cluster.toml do no harm", strings.Join(names, ", ")))
	}
	if names := byState[notConnected]; len(names) > 0 && s.Epoch > 0 {
		const advice = "if one is running, give it the current release and cluster.toml: bfsd deploy NAME"
		lines = append(lines, fmt.Sprintf("not connected in epoch %d: %s; %s", s.Epoch, strings.Join(names, ", "), advice))
	}
	return lines
}

// howToReplace returns the command that gives a replica's place to a new machine. bfsd member needs
// a quorum of the others.
func (s Report) howToReplace(cluster *config.Cluster, id uint32) string {
	able := s.where(func(r *Replica) bool { return r.ID != id && r.Up })
	command := fmt.Sprintf("bfsd member replace %d --host HOST", id)
	if len(able) < cluster.Quorum() || !slices.ContainsFunc(cluster.Clients, func(c config.Client) bool { return c.Operator }) {
		command = fmt.Sprintf("bfsd init --replace %d --dir DIR (read docs/configuration.md first)", id)
	}
	if !s.Verdict.Serves() { // its store may have the only copy of the last changes
		return "keep its disk, and bring the others back first; only then " + command
	}
	return command
}
