package rollout

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/verdict"
	"bfsd/replica/config"
)

// explain adds to the error of a run whether the file system is available, and how to go on.
func (d *deployment) explain(ctx context.Context, err error) error {
	faulty := d.skippable()
	if ctx.Err() != nil {
		faulty = nil // Ctrl-C also reaches ssh, which may fail before ctx ends
	}
	outage := d.outage()
	switch {
	case err == nil && outage != "":
		fmt.Fprintln(d.Out, outage+d.recovery(nil))
		return nil
	case err == nil:
		return nil
	case outage != "":
		return fmt.Errorf("%w\n%s%s", err, outage, d.recovery(faulty))
	case len(d.problems) > 0:
		return fmt.Errorf("%w%s", err, skipAdvice(faulty))
	}
	if d.lacksConsent && d.tooOld && !d.Pause {
		return fmt.Errorf("%w\nTo go on, repeat the command with --pause --yes", err)
	}
	if d.lacksConsent {
		return fmt.Errorf("%w\nTo go on, repeat the command with --yes%s", err, skipAdvice(faulty))
	}
	return fmt.Errorf("%w\nThe next bfsd deploy resumes from here%s", err, skipAdvice(faulty))
}

// outage says that the cluster has no quorum; "" if it has one. An interrupted run cannot ask the
// replicas again, so this rests on the last report and on the step since.
func (d *deployment) outage() string {
	v := &d.report.Verdict
	switch {
	case d.isNew() || d.oldClusterRuns():
		return ""
	case v.Unknown():
		return "This machine cannot resolve the replicas' names, so it cannot tell whether the file system is unavailable."
	case !v.Serves():
		return fmt.Sprintf("Warning: the file system is unavailable (healthy replicas: %d of %d), so every mount stands still.", v.Working, len(v.Replicas))
	case d.lastStepMayEndQuorum():
		return fmt.Sprintf("Warning: if the last step has stopped %s, the file system is unavailable.", d.disturbed.name)
	}
	return ""
}

// isNew reports whether the cluster has never been deployed, as far as this run knows.
func (d *deployment) isNew() bool {
	return d.notes.Last == "" && d.report.Answering() == 0 && !slices.ContainsFunc(d.members, d.hasOurCluster)
}

// oldClusterRuns reports whether the cluster that --restore replaces still serves the users.
func (d *deployment) oldClusterRuns() bool {
	running := those(d.voters(), func(m *member) bool { return m.runs() && d.foreignCluster(m) != "" })
	return !d.announced && len(running) >= d.file.Quorum()
}

func (d *deployment) lastStepMayEndQuorum() bool {
	v := &d.report.Verdict
	return d.disturbed != nil && v.Spare == 0 && v.Replicas[d.disturbed.id].Is(verdict.Good)
}

// announce precedes the first step that may take the file system down. A run that is killed, or
// whose terminal hangs, has no later chance to say how to go on.
func (d *deployment) announce() {
	if !d.announced {
		fmt.Fprintf(d.Out, "Users' calls may wait from now on. If this run ends early, resume it with: %s\n", d.command(d.Members, d.Skip, d.Pause))
	}
	d.announced = true
}

// recovery advises the command that restores the quorum without the faulty members.
func (d *deployment) recovery(faulty []*member) string {
	members, skip := d.Members, slices.Clone(d.Skip)
	if len(d.voters())-len(those(faulty, (*member).votes)) < d.file.Quorum() {
		members, skip = d.staying, nil // during a change, no members would mean the newcomers
	}
	for _, m := range faulty {
		skip = append(skip, m.name)
	}
	// Beside a replica that is left out, any restart needs --pause.
	leavesOut := len(members) > 0 || len(skip) > 0
	command := d.command(members, skip, d.Pause || (leavesOut && d.file.Durability != config.Memory))

	unsolved := len(d.problems) > 0 || len(those(d.members, (*member).hasFailed)) > len(faulty)
	if unsolved {
		return " Solve the problems above, then restore it with:\n  " + command
	}
	return " Restore it with:\n  " + command
}

// command returns this run's command line, with other members.
func (d *deployment) command(members, skip []string, pause bool) string {
	args := append([]string{"deploy", "--config", d.Config}, members...)
	for _, name := range skip {
		args = append(args, "--skip", name)
	}
	for _, path := range d.Programs {
		args = append(args, "--program", path)
	}
	if d.User != "" {
		args = append(args, "--ssh-user", d.User)
	}
	if pause {
		args = append(args, "--pause")
	}
	if d.Restore {
		args = append(args, "--restore")
	}
	if d.ReplaceConfig {
		args = append(args, "--replace-config")
	}
	if d.Yes {
		args = append(args, "--yes")
	}
	return d.ownName + " " + terminal.QuoteAll(args...)
}

// skippable returns the members whose hosts have failed, if the cluster can do without them.
func (d *deployment) skippable() []*member {
	failed := those(d.members, (*member).hasFailed)
	if len(failed) == len(d.members) || len(those(failed, (*member).votes)) > d.file.F() {
		return nil
	}
	return failed
}

func skipAdvice(faulty []*member) string {
	if len(faulty) == 0 {
		return ""
	}
	advice := []string{"\nTo go on without a faulty host, add:"}
	for _, m := range faulty {
		advice = append(advice, terminal.Quote(m.name))
	}
	return strings.Join(advice, " --skip ")
}
