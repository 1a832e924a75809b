package rollout

import (
	"fmt"
	"slices"
	"strings"

	"bfsd/internal/cluster/verdict"
)

// action is the kind of a step. Its text is shown for steps on a host.
type action string

const (
	askToEnd     action = "asking to end a cluster"
	askToRaise   action = "asking to raise the feature level"
	askAboutNFS  action = "asking whether NFS mounts are of this cluster"
	copyFiles    action = "copying"
	checkRelease action = "asking the program for its release"
	discardLoad  action = "discarding its interrupted load"
	copyRestored action = "copying the restored files"
	setAside     action = "setting the old cluster aside"
	stop         action = "stopping"
	install      action = "installing"
	resume       action = "starting again"
	catchUp      action = "catching up"
	finish       action = "finishing"
	leave        action = "runs, and waits for more replicas"
)

// step is what to do next. The zero value ends the run.
type step struct {
	action  action
	member  *member
	text    string   // the question, or what the step waits for
	missing []string // why the step must wait; nil if it need not
}

const levelEffect = " This step may raise the feature level. The earlier release can then no longer run this cluster, and backup jobs need the new one."

// next chooses a step from the plan, the results so far and the latest report. It changes nothing.
// README.md explains the order.
func (d *deployment) next() step {
	sound := those(d.members, func(m *member) bool { return !m.failed && len(m.todo) > 0 })
	voters := those(sound, (*member).votes)
	if ending := awaiting(voters, setAside); len(ending) > 0 && !d.agreed[askToEnd] {
		return step{action: askToEnd, text: fmt.Sprintf("This ends cluster %s. Its stores stay on their disks, as store.old-N.", d.foreignCluster(ending[0]))}
	}
	if question := d.nfsQuestion(voters); question != "" {
		return step{action: askAboutNFS, text: question}
	}
	if copying := awaiting(sound, copyFiles, checkRelease, discardLoad, copyRestored); len(copying) > 0 {
		return d.advance(copying[0])
	}
	// After a failure, replicas stop only to complete a change that has begun, and that can succeed.
	begun := slices.ContainsFunc(voters, func(m *member) bool { return !m.runs() })
	mayStop := d.failure == nil || (begun && len(voters) >= d.file.Quorum())
	if foreign := awaiting(sound, setAside); len(foreign) > 0 && mayStop {
		return d.advance(foreign[0])
	}
	if clients := those(sound, d.precedesReplicas); len(clients) > 0 && d.failure == nil {
		return d.advance(clients[0])
	}
	if stopping := awaiting(voters, stop); len(stopping) > 0 && mayStop {
		if slices.ContainsFunc(stopping, (*member).changesProgram) && !d.agreed[askToRaise] {
			return step{action: askToRaise, text: "The replicas stop now, and start with another program." + levelEffect}
		}
		return d.advance(stopping[0])
	}
	if d.failure != nil {
		return d.nextAfterFailure(voters)
	}
	pending := awaiting(voters, install)
	slices.SortStableFunc(pending, func(a, b *member) int { return d.health(a) - d.health(b) })
	if queue := slices.Concat(awaiting(voters, catchUp), pending, voters, sound); len(queue) > 0 {
		return d.advance(queue[0])
	}
	return step{}
}

// precedesReplicas holds for a client that would lose its link, and for a working mirror, which an
// earlier release makes fail at a new feature level. But a mirror beside a replica would replace that
// one's program before the user has agreed. No new client works with a cluster that is too old.
func (d *deployment) precedesReplicas(m *member) bool {
	if d.tooOld {
		return false
	}
	workingMirror := m.role == roleMirror && m.ranWithKey && !m.besideReplica()
	return workingMirror || (m.losesLink && d.report.Verdict.Serves())
}

// nfsQuestion is "" unless an outage may keep this run from starting the replicas again.
func (d *deployment) nfsQuestion(voters []*member) string {
	if !d.mayStopService() || d.agreed[askAboutNFS] || d.announced {
		return ""
	}
	needed := d.neededOnNFS()
	if len(needed) == 0 || !slices.ContainsFunc(awaiting(voters, install), (*member).runs) {
		return ""
	}
	return fmt.Sprintf("This run needs files on NFS: %s. If they are on bfsd, it hangs once the replicas have stopped, and cannot start them again: move them to a local disk first.", strings.Join(needed, ", "))
}

// nextAfterFailure starts the replicas that are down. It restarts none: the new files may be the cause.
// But once a quorum has those, it upgrades the clients that have lost their links.
func (d *deployment) nextAfterFailure(sound []*member) step {
	oldSettingsRun := len(awaiting(d.voters(), stop)) > d.file.F()
	for _, m := range sound {
		if m.todo[0] == install && !d.isUp(m) && !oldSettingsRun {
			return d.advance(m)
		}
	}
	stopped := those(d.members, func(m *member) bool { return m.stopped })
	installed := len(d.voters()) - len(awaiting(d.voters(), install))
	if len(stopped) > 0 && installed <= d.file.F() {
		return step{action: resume, member: stopped[0]}
	}
	cutOff := those(d.members, func(m *member) bool { return m.losesLink && !m.failed && m.awaits(install) })
	if len(cutOff) > 0 && installed >= d.file.Quorum() {
		return d.advance(cutOff[0])
	}
	return step{}
}

// advance returns the step for a member's first action.
func (d *deployment) advance(m *member) step {
	a := m.todo[0]
	startsVoter := a == install && m.votes()
	switch {
	case startsVoter && !d.agreed[askToRaise] && d.mayRaiseLevel(m):
		return step{action: askToRaise, text: m.String() + " gets another program next, as the last replica." + levelEffect}
	case startsVoter && d.isUp(m) && !d.Pause:
		return step{a, m, "the others keep a quorum without it", needed(d.report, m.id)}
	case a == finish && m.votes() && max(len(d.voters()), d.report.Answering()) < d.file.Quorum():
		return step{action: leave, member: m}
	case a == finish || a == catchUp:
		return step{a, m, "it works", d.unready(m)}
	}
	return step{action: a, member: m}
}

func awaiting(members []*member, actions ...action) []*member {
	return those(members, func(m *member) bool { return slices.ContainsFunc(actions, m.awaits) })
}

// isUp also holds for a replica that has come back since the last look at its host.
func (d *deployment) isUp(m *member) bool { return m.runs() || d.report.Replicas[m.id].Up }

// health orders replicas by how much the cluster would miss them.
func (d *deployment) health(m *member) int {
	switch {
	case !m.runs():
		return 0
	case !d.report.Verdict.Replicas[m.id].Is(verdict.Good):
		return 1
	}
	return 2
}
