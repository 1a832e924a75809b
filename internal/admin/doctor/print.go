package doctor

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/verdict"
	"bfsd/replica/config"
	"bfsd/replica/observe"
)

// diskColumn is the size of the replica's store, and the duration of a sync.
func diskColumn(s *observe.Status) string {
	d := s.Disk
	switch {
	case d == nil:
		return "-"
	case s.Stall.DiskHangs():
		return terminal.Size(d.Bytes) + ", hangs"
	case d.SyncLongestMs == 0:
		return terminal.Size(d.Bytes) + ", sync -"
	}
	return fmt.Sprintf("%s, sync %.1f ms", terminal.Size(d.Bytes), d.SyncMs)
}

// printTable writes a row for each replica, and for each newcomer.
func (s Report) printTable(w io.Writer, cluster *config.Cluster) error {
	table := terminal.NewTable(w, "replica", "up", "pid", "view", "executed", "committed", "stable", "root", "peers", "disk", "address")
	idle := func(id uint32, up, pid, peers any, addr string) { // a process that takes no part
		table.Row(id, up, pid, "-", "-", "-", "-", "-", peers, "-", addr)
	}
	for i, r := range s.Replicas {
		switch addr := cluster.Replicas[i].Peer; {
		case r.Outside != "" || r.Rejoin.How.Starting():
			idle(r.ID, cmp.Or(string(r.Outside), "starts"), r.PID, "-", addr)
		case s.alone(&r):
			idle(r.ID, "alone", r.PID, 0, addr)
		case !r.Up && r.failure == unresolved:
			idle(r.ID, "unknown", "-", "-", addr)
		case !r.Up:
			idle(r.ID, "no", "-", "-", addr)
		default:
			root := fmt.Sprintf("%.16s", cmp.Or(r.Root, "-"))
			table.Row(r.ID, "yes", r.PID, r.View, r.Executed, r.Committed, r.Stable, root, r.Peers, diskColumn(&r.Status), addr)
		}
	}
	if s.Change != nil {
		for _, n := range s.Change.Newcomers {
			listed := slices.ContainsFunc(cluster.Replicas, func(r config.Replica) bool { return r.Status == n.Status })
			if n.Joining != nil && !listed {
				idle(n.ID, observe.OutsideJoining, n.PID, "-", n.Peer)
			}
		}
	}
	return table.Flush()
}

// epochSuffix is empty for a cluster whose replicas have never changed.
func (s Report) epochSuffix() string {
	if s.Epoch == 0 {
		return ""
	}
	return fmt.Sprintf(", epoch %d", s.Epoch)
}

// Print writes the report as a table, with warnings below it. path is the cluster file's.
func (s Report) Print(w io.Writer, cluster *config.Cluster, path string) error {
	view := "view unknown"
	if s.Verdict.Witnessed {
		view = fmt.Sprintf("view %d, primary %d", s.View, s.Primary)
	}
	fmt.Fprintf(w, "%d of %d replicas up, %s; %s%s\n", s.up(), cluster.N(), s.Verdict.Margin(), view, s.epochSuffix())
	for _, reason := range s.Health.Reasons {
		fmt.Fprintf(w, "  %s\n", reason)
	}
	if slices.ContainsFunc(s.Verdict.Replicas, func(r verdict.Replica) bool { return r.Is(verdict.Starved) }) {
		fmt.Fprintf(w, "  %s\n", starvedAdvice)
	}
	if advice := s.StrandedAdvice(cluster); advice != "" {
		fmt.Fprintf(w, "  %s\n", advice)
	}
	if s.TooOld() {
		fmt.Fprintf(w, "%s\n  %s\n", TooOldText, tooOldAdvice(cluster))
	}
	if note := s.blockedNote(cluster.F()); note != "" {
		fmt.Fprintf(w, "WARNING: %s\n", note)
	}
	if s.termEnded(cluster.F()) {
		fmt.Fprintln(w, "the last primary was replaced because large calls had waited for it (term_over); that alone shows no fault")
	}
	if files := s.files(); files != nil {
		fmt.Fprintf(w, "files: %v\n\n", files)
	}
	if err := s.printTable(w, cluster); err != nil {
		return err
	}
	for i, r := range s.Replicas {
		if r.Error != "" && r.failure != unresolved && r.failure != foreign { // the verdict has all about these
			fmt.Fprintf(w, "\nreplica %d does not answer at %s: %s\n", r.ID, cluster.Replicas[i].Status, r.Error)
		}
		if r.Up && r.PeerError != "" {
			fmt.Fprintf(w, "\nreplica %d does not answer at its peer address: %s\n  %s\n", r.ID, r.PeerError, blockedAdvice)
		}
		if links := 2 * cluster.F(); s.alone(&r) || r.Up && r.Peers < min(links, s.up()-1) {
			fmt.Fprintf(w, "\nreplica %d has connections to %s, and needs %d: bfsd doctor looks for the reason\n", r.ID, terminal.Count(r.Peers, "other replica"), links)
		}
		if r.Rejoin.How != observe.RejoinNone {
			fmt.Fprintf(w, "\nreplica %d %v\n", r.ID, r.Rejoin)
		}
		if s.Verdict.Serves() && s.Verdict.Replicas[i].Is(verdict.ChangingView) {
			fmt.Fprintf(w, "\nreplica %d votes again when the others change the view, as they soon do by themselves. That is normal after a crash\n", r.ID)
		} else if r.Up && !r.Active && !r.Stall.Hangs() && !s.Verdict.Serves() {
			fmt.Fprintf(w, "\nreplica %d waits for view %d to begin: the replicas are agreeing on a primary, and calls wait\n", r.ID, r.View)
		}
		if r.Up && r.Disk.Low() {
			fmt.Fprintf(w, "\nreplica %d has only %s left on its disk\n  %s\n", r.ID, terminal.Size(r.Disk.FreeBytes), lowDiskAdvice)
		}
		if old := outdatedKeys(r.Keys); old != "" {
			fmt.Fprintf(w, "\nreplica %d: %s\n", r.ID, old)
		}
		for _, line := range r.Overruled {
			fmt.Fprintf(w, "\nreplica %d: its cluster.toml does not count in this: %s\n", r.ID, line)
		}
		for _, d := range r.Damage {
			event := "found its store damaged"
			if lacksGenesis(d) {
				event = "began empty"
			}
			fmt.Fprintf(w, "\nreplica %d %s: %s\n", r.ID, event, d)
		}
		switch {
		case !r.Up || !r.InDoubt:
		case r.DoubtUntil == 0:
			fmt.Fprintf(w, "\nreplica %d may have forgotten what it said and does not vote; it waits for the answers of %d others that have forgotten nothing\n", r.ID, 2*cluster.F()+1)
		default:
			fmt.Fprintf(w, "\nreplica %d may have forgotten what it said and does not vote until the stable checkpoint %d; the last is %d\n", r.ID, r.DoubtUntil, r.Stable)
		}
	}
	for _, absent := range s.absentGateways(cluster) {
		fmt.Fprintf(w, "\ngateways %s\n", absent)
	}
	if names := s.leaseHolders(cluster); len(names) > 0 {
		fmt.Fprintf(w, "\ngateways and programs that cache files: %s\n", strings.Join(names, ", "))
	}
	if names := s.certified(cluster.F()); len(names) > 0 {
		fmt.Fprintf(w, "\nclient hosts with certificates: %s\n", strings.Join(names, ", "))
	}
	if files := s.files(); files != nil && files.Warning() != "" {
		fmt.Fprintf(w, "\n%s\n  %s\n", files.Warning(), strings.ReplaceAll(makeRoom(files), "\n", "\n  "))
	}
	for _, found := range s.fullDirs(path) {
		fmt.Fprintf(w, "\n%s\n  %s\n", found.What, strings.ReplaceAll(found.Advice, "\n", "\n  "))
	}
	if small := s.smallDisks(); small != "" {
		fmt.Fprintf(w, "\n%s\n  %s\n", small, smallDisksAdvice)
	}
	for _, line := range s.sharedKeys(cluster) {
		fmt.Fprintf(w, "\n%s\n  %s\n", line, sharedKeyAdvice)
	}
	if open := s.open(); len(open) > 0 {
		fmt.Fprintf(w, "\nopen door at %s: %s\n  "+closeAdvice+"\n", numbered(open), verdict.OpenDoor, terminal.Quote(path))
	}
	wrong, _ := s.clocks(cluster.F(), cluster.Tunables.ClockSkew())
	for _, found := range slices.Concat(s.otherBeginnings(), s.epochFaults(cluster), s.gatewayFaults(cluster), s.trustedReplicas(), s.lookupFaults(), wrong) {
		fmt.Fprintf(w, "\n%v\n", found)
	}
	for _, said := range s.suspicions(cluster) {
		fmt.Fprintf(w, "\n%s\n", said.text)
	}
	return nil
}

// Line summarises the status in one line.
func (s Report) Line(cluster *config.Cluster) string {
	notes := slices.Clone(s.Health.Reasons)
	for _, id := range s.where(func(r *Replica) bool { return r.Up && r.Disk.Low() }) {
		notes = append(notes, fmt.Sprintf("replica %d has only %s left on its disk", id, terminal.Size(s.Replicas[id].Disk.FreeBytes)))
	}
	state := s.Health.State
	if state == verdict.Healthy || state == verdict.Degraded {
		state = "working"
	}
	for _, said := range s.suspicions(cluster) {
		notes = append(notes, said.text)
	}
	if note := s.blockedNote(cluster.F()); note != "" {
		notes = append(notes, note)
	}
	if s.Change != nil {
		notes = append(notes, s.changeText())
	}
	line := fmt.Sprintf("%s, %d of %d up", state, s.up(), cluster.N())
	if s.Verdict.Witnessed {
		line += fmt.Sprintf(", view %d, primary %d, committed %d", s.View, s.Primary, s.Verdict.Committed)
	}
	line += s.epochSuffix()
	if len(notes) > 0 {
		line += "; " + strings.Join(notes, "; ")
	}
	return line
}
