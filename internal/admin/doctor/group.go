package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/verdict"
	"bfsd/replica/config"
)

// group checks the replicas over the network, and returns their answers.
func (x *examination) group(ctx context.Context) Report {
	all := survey(ctx, x.cluster, x.Timeout, x.machine.now)
	x.judge(all)
	return all
}

func (x *examination) judge(all Report) {
	x.findings = slices.Concat(x.findings, all.otherBeginnings(), all.epochFaults(x.cluster))
	if all.Stale(x.cluster.F()) {
		return
	}
	answering := len(all.where(func(r *Replica) bool { return r.peerErr == nil || r.Up }))
	for i := range all.Replicas {
		if !x.excused(&all, i) && !all.begunTwice(i) {
			x.reach(&all, i, startAll(x.Config, answering))
		}
	}
	x.findings = append(x.findings, all.lookupFaults()...)
	if x.idle && all.Replicas[*x.ID].PID != 0 && all.Replicas[*x.ID].Outside == "" {
		x.findCoded(badKey, Wrong, "key", "Copy this machine's own key here. If it is to move here, stop it there first: two machines with one key look like a lying replica.",
			"replica %d runs already, on another machine", *x.ID)
	}
	x.quorum(all)
	x.clocks(all)
	x.versions(all)
	x.states(all)
	for _, absent := range all.absentGateways(x.cluster) {
		x.ok("gateways", "%s", absent)
	}
}

// quorum reports the verdict on the group. Gateways and space have findings of their own.
func (x *examination) quorum(all Report) {
	v, summary := &all.Verdict, all.Health.Summary
	explained := strings.Join(append([]string{summary}, v.Reasons()...), "\n")
	const keepRunning = "Stop no replica, and delete no store. If this lasts, look into the logs of these members, and see docs/recovery.md#the-mount-hangs."
	start := all.HowToStart(x.Config)
	if start != "" {
		start = "No data are lost meanwhile (see docs/recovery.md#replicas-are-down). If too many are gone for good, see " + wayOut + ". Start the others: " + start
	}
	switch {
	case all.Answering() < x.cluster.Quorum() && start != "":
		x.find(Wrong, aboutGroup, start, "%s", summary)
	case !v.Serves():
		advice := all.StrandedAdvice(x.cluster)
		if !all.stranded(x.cluster.F()) {
			advice = strings.TrimSpace(advice + "\n" + start)
		}
		x.find(Wrong, aboutGroup, cmp.Or(advice, keepRunning), "%s", explained)
	case len(v.Limits) > 0:
		x.find(Warning, aboutGroup, keepRunning, "%s", explained)
	case v.Spare == 0 && x.onlyExcusedMissing(&all):
		x.find(Warning, aboutGroup, "Finish the change before another replica fails.", "%s", summary)
	case v.Spare == 0 && v.Working < x.cluster.N():
		x.find(Warning, aboutGroup, all.missingAdvice(x.cluster), "%s", explained)
	default:
		x.ok(aboutGroup, "%s", summary)
	}
}

// aboutGroup is the subject of the finding of quorum.
const aboutGroup = "group"

const starvedAdvice = "A replica stays behind if its network connection is too narrow, or its disk or CPU too slow. Leave it running: it catches up when users write less. To see who writes: bfsd top"

// standing reports why a running replica does not count. accused covers the suspected ones.
func (x *examination) standing(s *Report, r *Replica) {
	about := fmt.Sprintf("replica %d", r.ID)
	switch v := s.Verdict.Replicas[r.ID]; v.State {
	case verdict.Lagging, verdict.Fetching:
		x.find(Warning, about, "If it does not catch up (bfsd status --watch), check its connections, its disk and its load.", "it %s; it says: %v", v.Why, r.Rejoin)
	case verdict.Starved:
		x.find(Warning, about, starvedAdvice, "it %s", v.Why)
	case verdict.InDoubt:
		if s.stranded(x.cluster.F()) {
			return // quorum names it, and the way out
		}
		x.find(Warning, about, fmt.Sprintf("It votes again by itself if %d others do; until then it counts as faulty.", x.cluster.Quorum()), "it may have forgotten what it said, and does not vote")
	case verdict.Hung:
		advice := hungLoopAdvice
		if r.Stall.DiskHangs() {
			advice = hungDiskAdvice
		}
		x.find(Wrong, about, advice, "it %s", v.Why)
	case verdict.CutOff:
		x.find(Wrong, about, "Look into its log: a firewall may block the others, or its cluster.toml or key may differ.", "it %s", v.Why)
	case verdict.Differs:
		x.find(Wrong, about, "A correct replica repairs that at the next checkpoint. Test its memory and its disk.", "it %s", v.Why)
	case verdict.Contradicted:
		x.find(Wrong, about, "Either it or that gateway is faulty. If you have repaired the replica, restart the gateway. If you distrust the gateway's machine: bfsd gateway remove NAME. "+
			"Otherwise replace the replica: "+s.howToReplace(x.cluster, r.ID)+".", "it %s", v.Why)
	default:
	}
}

func (s Report) missingAdvice(cluster *config.Cluster) string {
	needsHelp := func(r verdict.Replica) bool { return !r.Is(verdict.Good, verdict.ChangingView) }
	if v := s.Verdict; v.Working < len(v.Replicas) && !slices.ContainsFunc(v.Replicas, needsHelp) {
		return "Stop no replica until bfsd wait succeeds. One that waits for a view, as after a crash, votes again by itself."
	}
	if len(s.otherBeginnings()) > 0 {
		return begunTwiceAdvice
	}
	advice := "Bring the missing ones back before another fails."
	if i := slices.IndexFunc(s.Replicas, func(r Replica) bool { return r.Error != "" && r.failure != unresolved && r.peerErr != nil }); i >= 0 && s.Change == nil {
		advice += " If a machine is gone for good: " + s.howToReplace(cluster, uint32(i)) + "."
	}
	return advice
}

// reach reports whether a replica can be reached, or the likely reason why not. start is the command that starts all replicas, if there is one.
func (x *examination) reach(all *Report, i int, start string) {
	about, r, v := fmt.Sprintf("replica %d", i), x.cluster.Replicas[i], &all.Replicas[i]
	switch err := v.peerErr; {
	case v.failure == foreign:
		x.find(Wrong, about, foreignAdvice, "it is not at %s: %s", r.Status, v.Error)
	case classify(err, false) == unresolved:
		x.find(Wrong, about, lookupAdvice, "its name does not resolve: %v", err)
	case classify(err, false) == unnamed:
		x.find(Wrong, about, "Correct the name in cluster.toml, or DNS.", "its name does not resolve: %v", err)
	case v.failure == silent:
		x.find(Wrong, about, x.frozenAdvice(), "its process hangs, or is very slow: %s accepts connections, but gives no answer within %v", r.Status, x.Timeout)
	case err != nil && v.Up:
		x.find(Wrong, about, blockedAdvice, "it answers at %s, but not at its peer address %s", r.Status, r.Peer)
	case errors.Is(err, syscall.ECONNREFUSED):
		start = cmp.Or(start, howToStartOne(x.Config, x.cluster, r.ID))
		x.find(Wrong, about, "It is down, or its cluster.toml has another address. Start it: "+start, "nobody listens at %s", r.Peer)
	case errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded) || isTimeout(err):
		x.find(Wrong, about, "Is the machine up, and its process not frozen? Then a firewall probably blocks that TCP port: open it.", "no answer from %s", r.Peer)
	case err != nil:
		x.find(Wrong, about, "Check the network to that machine.", "it cannot be reached: %v", err)
	case v.Error != "" && all.abandoned(v.ID, x.cluster.F()):
		x.find(Wrong, about, x.frozenAdvice(), "%s accepts connections, but the others have no connection to it, and it gives no status: %s", r.Peer, v.Error)
	case v.failure == garbled:
		x.find(Warning, about, "Look into its log, and check that no other program has that port.", "its status page does not work: %s", v.Error)
	case v.failure == unnamed || v.failure == unresolved:
		x.find(Warning, about, "Correct its status address in cluster.toml, or DNS.", "its status page does not answer: %s", v.Error)
	case v.Error != "" && r.Status != "":
		x.find(Warning, about, "Open that port to this machine. The replica itself can be reached.", "its status page does not answer: %s", v.Error)
	case r.Status == "":
		x.ok(about, "it listens at %s, and has no status address", r.Peer)
	case !v.Up && v.Outside == "":
		x.find(Warning, about, "Wait: bfsd wait says when it is ready.", "it starts: %v", v.Rejoin)
	default:
		x.ok(about, "it listens at %s and answers at %s", r.Peer, r.Status)
	}
}

func isTimeout(err error) bool {
	var n net.Error
	return errors.As(err, &n) && n.Timeout()
}

// clocks checks that no clock is far from the others.
func (x *examination) clocks(all Report) {
	wrong, apart := all.clocks(x.cluster.F(), x.cluster.Tunables.ClockSkew())
	x.findings = append(x.findings, wrong...)
	if len(wrong) == 0 && apart > 0 {
		x.ok("clocks", "all are within %v of each other", apart.Round(time.Millisecond))
	}
}

// versions checks that all replicas run the same build.
func (x *examination) versions(all Report) {
	outdated := x.outdatedClients(all)
	by := map[string][]string{}
	for i := range all.Replicas {
		if v := &all.Replicas[i]; v.Error == "" && v.Version != "" {
			by[v.Version] = append(by[v.Version], strconv.Itoa(i))
		}
	}
	if len(by) == 0 {
		return
	}
	var lines []string
	for name, ids := range by {
		lines = append(lines, fmt.Sprintf("replica %s: %.80s", strings.Join(ids, ", "), name))
	}
	slices.Sort(lines)
	if len(by) > 1 {
		advice := "Finish the upgrade, one replica at a time: see docs/upgrading.md."
		if all.TooOld() {
			advice = tooOldAdvice(x.cluster)
		}
		x.find(Warning, "builds", advice, "different ones run:\n%s", strings.Join(lines, "\n"))
		return
	}
	if !outdated {
		x.ok("builds", "all that answer run the same (%s)", lines[0])
	}
	if x.Build != "" && by[x.Build] == nil && !all.TooOld() {
		x.find(Warning, "builds", "Run doctor from the same build as the replicas.", "this program is another build: %s", x.Build)
	}
}

// states checks the state that replicas report of themselves and each other.
func (x *examination) states(s Report) {
	before := len(x.findings)
	for i := range s.Replicas {
		r := &s.Replicas[i]
		about := fmt.Sprintf("replica %d", i)
		for _, damage := range r.Damage[:min(len(r.Damage), 8)] {
			if lacksGenesis(damage) {
				x.find(Warning, about, forgottenGenesis, "it began empty: %s", damage)
				continue
			}
			x.find(Warning, about, "The replica repairs it from the others. Check the disk with dmesg and smartctl.", "it found its store damaged: %s", damage)
		}
		if !r.Up {
			continue
		}
		x.standing(&s, r)
		if old := outdatedKeys(r.Keys); old != "" {
			x.find(Warning, about, "This does no harm: the replicated state has the keys in force. Update its cluster.toml when convenient.", "%s", old)
		}
		for _, line := range r.Overruled[:min(len(r.Overruled), 16)] {
			x.find(Warning, about, "The replicas use the settings they agreed on. Change those, or correct the file.", "its cluster.toml does not count in this: %s", line)
		}
		if r.Disk.Low() {
			x.find(Warning, about, lowDiskAdvice, "it has only %s left on its disk", terminal.Size(r.Disk.FreeBytes))
		}
		if r.Disk != nil && r.Disk.SyncMs > float64(syncSlow.Milliseconds()) {
			x.find(Warning, about, "Every write waits for a sync: find out what else uses its disk. To see who causes the syncs: bfsd top --config "+terminal.Quote(x.Config), "its syncs take %.0f ms", r.Disk.SyncMs)
		}
	}
	for _, line := range s.sharedKeys(x.cluster) {
		x.find(Wrong, "keys", sharedKeyAdvice, "%s", line)
	}
	if small := s.smallDisks(); small != "" {
		x.find(Warning, "disks", smallDisksAdvice, "%s", small)
	}
	if files := s.files(); files != nil && files.Warning() != "" {
		x.find(Warning, "files", makeRoom(files), "%s: %v", files.Warning(), files)
	}
	x.findings = slices.Concat(x.findings, s.fullDirs(x.Config), s.weakQuotas(x.Config))
	if found := s.ComputableHandles(x.cluster, x.Config); found != nil {
		x.findings = append(x.findings, *found)
	}
	if open := s.open(); len(open) > 0 {
		x.find(Warning, numbered(open), fmt.Sprintf(closeAdvice, terminal.Quote(x.Config)), verdict.OpenDoor)
	}
	x.findings = append(x.findings, s.gatewayFaults(x.cluster)...)
	x.findings = append(x.findings, s.trustedReplicas()...)
	x.accused(&s)
	if len(x.findings) == before && s.Answering() > 0 && !s.stranded(x.cluster.F()) {
		x.ok("states", "no replica lags, is in doubt or suspects another")
	}
	x.writeOnce(s)
	x.approvals(s.files())
}
