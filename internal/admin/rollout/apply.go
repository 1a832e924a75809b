package rollout

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"bfsd/internal/cluster/verdict"
	"bfsd/replica/config"
)

// apply copies everything before it stops anything, so that a slow link prolongs no outage.
func (d *deployment) apply() error {
	pending := those(d.members, d.differs)
	foreign := those(pending, func(m *member) bool { return d.foreignCluster(m) != "" })
	if ending := those(foreign, (*member).votes); len(ending) > 0 {
		if err := d.Confirm(fmt.Sprintf("This ends cluster %s. Its stores stay on their disks, as store.old-N.", d.foreignCluster(ending[0]))); err != nil {
			return err
		}
	}
	for _, m := range pending {
		d.sayf(m, "copying")
		if err := d.send(m); err != nil {
			return fmt.Errorf("copying to %v: %w", m, err)
		}
	}
	for _, m := range foreign {
		if err := d.do(m, "setting the old cluster aside", "set_aside", d.foreignCluster(m)); err != nil {
			return err
		}
	}
	// A mirror of an earlier release fails at a new feature level. But beside a replica it would
	// replace that one's program before the user has agreed.
	early := func(m *member) bool {
		return m.role == roleMirror && m.runs() && m.secrets["key"] == nil && !m.besideReplica()
	}
	late := those(d.members, func(m *member) bool { return !m.votes() && !early(m) })
	if err := d.applyEach(those(d.members, early)); err != nil {
		return err
	}
	if err := d.applyReplicas(); err != nil {
		return err
	}
	return d.applyEach(late)
}

// applyEach deploys members that have no vote.
func (d *deployment) applyEach(members []*member) error {
	for _, m := range members {
		if d.differs(m) {
			if err := d.start(m); err != nil {
				return err
			}
		}
		if err := d.finish(m); err != nil {
			return err
		}
	}
	return nil
}

func (d *deployment) applyReplicas() error {
	if err := d.stopTogether(); err != nil {
		return err
	}
	pending := those(d.voters(), d.differs)
	slices.SortStableFunc(pending, func(a, b *member) int { return d.health(a) - d.health(b) })
	for _, m := range pending {
		if err := d.restart(m); err != nil {
			return err
		}
	}
	d.survey()
	noQuorum := len(d.voters()) < d.file.Quorum() && d.report.Answering() < d.file.Quorum()
	for _, m := range d.voters() {
		if noQuorum {
			d.sayf(m, "runs, and waits for more replicas")
		} else if err := d.finish(m); err != nil {
			return err
		}
	}
	return nil
}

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

const levelEffect = "This step may raise the feature level. The earlier release can then no longer run this cluster, and backup jobs need the new one."

func (d *deployment) stopTogether() error {
	all := d.toStopTogether()
	if slices.ContainsFunc(all, (*member).changesProgram) {
		if err := d.confirmLevel("All replicas stop now, and start with another program."); err != nil {
			return err
		}
	}
	for _, m := range all {
		if err := d.do(m, "stopping", "stop"); err != nil {
			return err
		}
	}
	return nil
}

func (d *deployment) confirmLevel(step string) error {
	if d.levelAgreed {
		return nil
	}
	d.levelAgreed = true // a refusal ends the run
	return d.Confirm(step + " " + levelEffect)
}

// restart installs one replica. If that one was running, it has caught up on return.
func (d *deployment) restart(m *member) error {
	d.survey()
	if d.mayRaiseLevel(m) {
		if err := d.confirmLevel(fmt.Sprintf("%v gets another program next.", m)); err != nil {
			return err
		}
		d.survey()
	}
	ran := m.runs() || d.report.Replicas[m.id].Up // it may have come back since the look
	if ran && !d.Pause {
		if err := d.await(m, "the others keep a quorum without it", func() []string { return needed(d.report, m.id) }); err != nil {
			return err
		}
	}
	served := d.report.Verdict.Serves()
	if err := d.start(m); err != nil {
		return err
	}
	if ran && served {
		return d.awaitWork(m)
	}
	return nil
}

func (d *deployment) start(m *member) error {
	drop := "no"
	if d.Overwrite {
		drop = "yes"
	}
	if err := d.do(m, "installing", "start", d.stamp(m), fmt.Sprint(math.Ceil(d.Timeout.Seconds())), drop); err != nil {
		return err
	}
	if left := d.differences(m); left != nil {
		return fmt.Errorf("%v still differs after the installation, in: %s; look at systemctl status %s there", m, strings.Join(left, ", "), m.unit())
	}
	return nil
}

// do runs a step that changes a host, and looks at the result.
func (d *deployment) do(m *member, doing, step string, args ...string) error {
	d.sayf(m, "%s", doing)
	said, err := d.step(m, step, args...)
	if err != nil {
		return fmt.Errorf("%v: %s: %w", m, doing, err)
	}
	if lines := quoted(said); lines != "" {
		fmt.Fprintln(d.Out, lines[1:])
	}
	if err := d.look(m); err != nil {
		return fmt.Errorf("%v: after %s: %w", m, doing, err)
	}
	return nil
}

// finish waits until a member that does not differ works, and deletes the copies that are needless then.
func (d *deployment) finish(m *member) error {
	if err := d.awaitWork(m); err != nil {
		return err
	}
	if m.joins { // bfsd member deletes the join key
		d.sayf(m, "fetches the files, and votes once the bfsd member command has finished")
		return nil
	}
	if m.votes() && m.host.has("genesis") && d.file.Durability != config.Memory {
		if err := d.do(m, "deleting its copy of the imported files", "drop_genesis"); err != nil {
			return err
		}
	}
	if len(m.secrets) == 0 {
		d.sayf(m, "works")
		return nil
	}
	if err := m.dropSecrets(); err != nil {
		return fmt.Errorf("deleting this machine's copy of the key of %s: %w", m.name, err)
	}
	d.sayf(m, "works; this machine's copy of its keys is deleted")
	return nil
}
