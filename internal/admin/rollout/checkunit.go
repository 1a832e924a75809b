package rollout

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"bfsd/internal/base/terminal"
)

// These flags of ExecStart and these directives let a service reach its data and its key.
var (
	accessFlags      = regexp.MustCompile(`\s--(dir|key|config|passphrase-file)[= ]\s*(\S+)`)
	accessDirectives = []string{
		"User", "Group", "SupplementaryGroups", "StateDirectory", "ReadWritePaths", "BindPaths",
		"LoadCredential", "LoadCredentialEncrypted", "EnvironmentFile",
	}
)

// passphraseVariable names the file that opens an encrypted key. Other variables give no access.
const passphraseVariable = "BFSD_PASSPHRASE_FILE="

// directives maps the names in a systemd unit to their values. Sections do not matter here.
type directives map[string][]string

func parseUnit(text []byte, instance string) directives {
	found := directives{}
	for line := range strings.Lines(strings.NewReplacer("\\\n", " ", "%i", instance).Replace(string(text))) {
		name, value, _ := strings.Cut(line, "=")
		name, value = strings.TrimSpace(name), strings.TrimSpace(value)
		if value != "" {
			found[name] = append(found[name], value)
		}
	}
	return found
}

func (u directives) words(name string) []string { return strings.Fields(strings.Join(u[name], " ")) }

// accessFlags returns the flags as NAME=VALUE.
func (u directives) accessFlags() (flags []string) {
	for _, match := range accessFlags.FindAllStringSubmatch(strings.Join(u["ExecStart"], " "), -1) {
		flags = append(flags, match[1]+"="+match[2])
	}
	return flags
}

// passphraseSettings returns the values of Environment that set passphraseVariable.
func (u directives) passphraseSettings() []string {
	return slices.DeleteFunc(slices.Clone(u["Environment"]), func(value string) bool { return !strings.Contains(value, passphraseVariable) })
}

// lostLines returns the lines that a drop-in needs, so that a service still reaches its data and its
// key when next replaces the installed unit.
func lostLines(installed, next, dropIns directives) (lines []string) {
	if dropIns["ExecStart"] == nil && onlyIn(installed.accessFlags(), next.accessFlags(), "") != nil {
		lines = append(lines, "ExecStart=", "ExecStart="+strings.Join(installed["ExecStart"], " "))
	}
	for _, name := range accessDirectives {
		kept := slices.Concat(next.words(name), dropIns.words(name))
		if onlyIn(installed.words(name), kept, "") != nil {
			lines = append(lines, name+"="+strings.Join(installed[name], " "))
		}
	}
	if len(next.passphraseSettings())+len(dropIns.passphraseSettings()) == 0 {
		for _, value := range installed.passphraseSettings() {
			lines = append(lines, "Environment="+value)
		}
	}
	return lines
}

// checkUnits refuses to replace a unit without which a replica or a mirror would not find its data.
// Installing any member replaces all units of its host.
func (d *deployment) checkUnits(m *member) {
	if m.host.has("packaged") {
		return
	}
	for _, name := range slices.Concat(m.host.said["replica"], []string{roleMirror}) {
		role, instance, _ := strings.Cut(name, "-")
		file := unitFiles[role]
		unit := strings.Replace(file, "@", "@"+instance, 1)
		installed := parseUnit(m.host.decoded("unit-of-"+name), instance)
		dropIns := parseUnit(m.host.decoded("drop-ins-of-"+name), instance)
		lost := lostLines(installed, parseUnit(embedded()[file], instance), dropIns)
		switch {
		case lost != nil:
			// The host itself is sound, so this does not advise --skip.
			problem := fmt.Sprintf("replacing the edited unit %.40s would cut the service off from its data or its key. Put these lines into a drop-in, with systemctl edit %.40s there:", file, unit)
			d.object("%v: %s%s", m, terminal.Printable(problem), quoted("[Service]\n"+strings.Join(lost, "\n")))
		case name == m.name && m.host.has("moved") && dropIns["ExecStart"] == nil && d.foreignCluster(m) == "":
			d.objectTo(m, "its data is in %.200s, but its unit would start it in %s: name that directory in a drop-in, see docs/durability.md#move-the-data", m.host.get("moved"), m.dataDir())
		}
	}
}
