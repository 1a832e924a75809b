package rollout

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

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
	} else if d.Pause && d.runsWithOtherSettings(m) {
		todo = append(todo, stop)
	}
	return append(todo, install, finish)
}

func (d *deployment) printPlan() {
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
		case m.awaits(stop) && d.mustStopTogether():
			verb = "stop with all replicas, and start"
		case m.runs():
			verb = "restart"
		}
		fmt.Fprintf(d.Out, "  %v: %s (new: %s)\n", m, verb, strings.Join(d.differences(m), ", "))
		details := replacedUnits(m)
		if d.hasOurCluster(m) && !shown[m.host.fileDigest] {
			shown[m.host.fileDigest] = true
			theirs, ours := entries(m.host.file), entries(d.file)
			details = slices.Concat(details, onlyIn(theirs, ours, "cluster.toml loses "), onlyIn(ours, theirs, "cluster.toml gains "))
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
