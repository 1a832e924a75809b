package rollout

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"bfsd/internal/admin/doctor"
	"bfsd/internal/base/terminal"
	"bfsd/replica/config"
)

// plan lists a member's actions. They are fixed before the first step, so that a host's later
// answers add nothing to what the user has seen.
func (d *deployment) plan(m *member) []action {
	if !d.differs(m) {
		return []action{finish}
	}
	todo := []action{copyFiles}
	if d.sendsProgram(m) && m.program.release == nil {
		todo = append(todo, checkRelease)
	}
	if d.loadWasInterrupted(m) {
		todo = append(todo, discardLoad)
	}
	if d.needsGenesis(m) {
		todo = append(todo, copyRestored)
	}
	if d.foreignCluster(m) != "" {
		todo = append(todo, setAside)
	} else if (d.Pause && d.runsWithOtherSettings(m)) || d.runsTooOld(m) {
		todo = append(todo, stop)
	}
	return append(todo, install, finish)
}

func (d *deployment) runsTooOld(m *member) bool { return d.tooOld && m.votes() && m.runs() }

func (d *deployment) printPlan() {
	if d.tooOld {
		fmt.Fprintf(d.Out, "\nThe replicas must restart together, because %s.\n", doctor.TooOldText)
	}
	fmt.Fprintln(d.Out, "\nThe plan:")
	shown := map[string]bool{digest(d.text): true}
	for _, m := range d.members {
		verb := "start"
		switch {
		case !m.awaits(install):
			fmt.Fprintf(d.Out, "  %v: nothing to change\n", m)
			continue
		case m.awaits(setAside):
			verb = "set cluster " + d.foreignCluster(m) + " aside, and start"
		case m.awaits(stop) && (d.tooOld || d.mustStopTogether()):
			verb = "stop with all replicas, and start"
		case m.runs():
			verb = "restart"
		}
		fmt.Fprintf(d.Out, "  %v: %s (new: %s)\n", m, verb, strings.Join(d.differences(m), ", "))
		details := replacedUnits(m)
		if d.hasOurCluster(m) && !shown[m.host.fileDigest] {
			shown[m.host.fileDigest] = true
			details = append(details, fileChanges(m.host.file, d.file)...)
		}
		for _, line := range details {
			fmt.Fprintln(d.Out, "    "+terminal.Printable(line))
		}
	}
	fmt.Fprintln(d.Out)
}

// replacedUnits names the host's units that are edited, or of another release.
func replacedUnits(m *member) (lines []string) {
	units := shipped(m)
	for _, name := range slices.Sorted(maps.Keys(units)) {
		if m.host.has(name) && m.host.get(name) != digest(units[name]) {
			lines = append(lines, fmt.Sprintf("/etc/systemd/system/%s is replaced, and kept as %[1]s.old-%.8s; put edits into a drop-in", name, m.host.get(name)))
		}
	}
	return lines
}

// fileChanges describes how our cluster.toml differs from a host's. A change of the replicas gives
// all of them new keys, which take one line.
func fileChanges(theirs, ours *config.Cluster) (lines []string) {
	rest := *theirs // theirs, with the changes that lines has named
	rest.Replicas = slices.Clone(theirs.Replicas)
	if theirs.Epoch.Number < ours.Epoch.Number {
		lines = append(lines, fmt.Sprintf("cluster.toml goes from epoch %d to epoch %d", theirs.Epoch.Number, ours.Epoch.Number))
		rest.Epoch = ours.Epoch
	}
	var rekeyed []string
	for id := range min(theirs.N(), ours.N()) {
		replica := theirs.Replicas[id]
		replica.Key = ours.Replicas[id].Key
		replica.KeyNumber = ours.Replicas[id].KeyNumber
		if replica == ours.Replicas[id] && replica.Key != theirs.Replicas[id].Key {
			rekeyed = append(rekeyed, strconv.Itoa(id))
			rest.Replicas[id] = replica
		}
	}
	if len(rekeyed) > 0 {
		lines = append(lines, "cluster.toml has a new key for "+terminal.List("replica", rekeyed))
	}
	before, after := entries(&rest), entries(ours)
	return slices.Concat(lines, onlyIn(before, after, "cluster.toml loses "), onlyIn(after, before, "cluster.toml gains "))
}

// entries returns a line for each setting, member and export of a file.
func entries(c *config.Cluster) (lines []string) {
	text, _ := toml.Marshal(c) // it was parsed from TOML
	inEntry := false
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		switch {
		case line == "" || line[0] == '#':
		case inEntry && line[0] != '[':
			lines[len(lines)-1] += "  " + line
		default:
			inEntry = strings.HasPrefix(line, "[[")
			lines = append(lines, line)
		}
	}
	return lines
}

func onlyIn(lines, others []string, prefix string) (only []string) {
	for _, line := range lines {
		if !slices.Contains(others, line) {
			only = append(only, prefix+line)
		}
	}
	return only
}
