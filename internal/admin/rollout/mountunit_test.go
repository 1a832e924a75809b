package rollout

import (
	"os/exec"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/prereq"
)

const mountUnit = "/etc/systemd/system/mnt-bfsd.mount"

// earlierMountUnits returns the former versions of the shipped unit, the newest first.
func earlierMountUnits(t *testing.T) (units []string) {
	prereq.History(t, "78d714ff") // which has added it
	git := func(args ...string) string { return kit.Output(t, exec.CommandContext(t.Context(), "git", args...)) }
	for commit := range strings.FieldsSeq(git("log", "--format=%H", "--", ":/deploy/mnt-bfsd.mount")) {
		unit := git("show", commit+":deploy/mnt-bfsd.mount")
		if unit != string(embedded()["mnt-bfsd.mount"]) {
			units = append(units, unit)
		}
	}
	return units
}

func TestAnUpgradeReplacesTheMountUnitOfEachEarlierRelease(t *testing.T) {
	units := earlierMountUnits(t)
	packaged := strings.Replace(units[0], "\nAfter=", "\nDocumentation=man:bfsd(1)\nAfter=", 1)
	w, root := newTwin(t, "replica-0", "/var/lib/bfsd/replica-0")
	for _, unit := range append(units, packaged) {
		kit.Write(t, root+mountUnit, unit, 0o644)
		w.edit(editOwn)
		w.deploySaying(Options{}, "from the next mount")
		if kit.Read(t, root+mountUnit) != string(embedded()["mnt-bfsd.mount"]) {
			t.Errorf("this unit stays:\n%s", unit)
		}
	}
}

func TestAnUpgradeKeepsAnEditedMountUnitAndWarns(t *testing.T) {
	const edited, warning = "[Mount]\nOptions=vers=3,nosuid\n", "lacks nosuid,nodev"
	w, root := newTwin(t, "replica-0", "/var/lib/bfsd/replica-0")
	kit.Write(t, root+mountUnit, edited, 0o644)
	w.upgrade()
	w.deploySaying(Options{}, warning)
	if got := kit.Read(t, root+mountUnit); got != edited {
		t.Errorf("the edited unit has become:\n%s", got)
	}

	kit.Write(t, root+mountUnit, string(embedded()["mnt-bfsd.mount"]), 0o644)
	kit.Write(t, root+mountUnit+".d/override.conf", edited, 0o644)
	w.edit(editOwn)
	w.deploySaying(Options{}, warning)
}
