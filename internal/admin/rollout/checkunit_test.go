package rollout

import (
	"errors"
	"os"
	"os/exec"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
)

func TestWhichEditsOfAUnitNeedADropIn(t *testing.T) {
	shipped := string(embedded()[unitFiles[roleReplica]])
	edited := func(old, edit string) string { return strings.Replace(shipped, old, edit, 1) }
	const dir = "--dir /var/lib/bfsd/replica-%i"
	for name, c := range map[string]struct{ unit, dropIn, lost string }{
		"none":                   {shipped, "", ""},
		"a limit":                {edited("65536", "99999"), "", ""},
		"another flag":           {edited(dir, dir+" --rpcbind serve"), "", ""},
		"the same directory":     {edited(dir, "--dir=/var/lib/bfsd/replica-2"), "", ""},
		"a comment":              {shipped + "# ReadWritePaths=/big\n", "", ""},
		"moved data":             {movedUnit(), "", "--dir /big/replica-2"},
		"a continued line":       {edited(dir, "\\\n  --dir /big"), "", "--dir /big"},
		"moved, with a drop-in":  {movedUnit(), movedDropIn, ""},
		"an unrelated drop-in":   {movedUnit(), "LimitNOFILE=9\n", "--dir /big/replica-2"},
		"a linked store":         {shipped + "ReadWritePaths=/big\n", movedDropIn, " /big"},
		"linked, with a drop-in": {shipped + "ReadWritePaths=/big\n", "ReadWritePaths=/big\n", ""},
		"a variable":             {shipped + "Environment=GOGC=50\n", "", ""},
		"a passphrase":           {shipped + `Environment="BFSD_PASSPHRASE_FILE=/a b"`, "Environment=GOGC=50\n", `=/a b"`},
		"a file of variables":    {shipped + "EnvironmentFile=/etc/default/bfsd\n", "", "/etc/default/bfsd"},
		"another user":           {edited("User=bfsd", "User=ann"), "", "User=ann"},
	} {
		parse := func(text string) directives { return parseUnit([]byte(text), "2") }
		lost := strings.Join(lostLines(parse(c.unit), parse(shipped), parse(c.dropIn)), "\n")
		if (lost == "") != (c.lost == "") || !strings.HasSuffix(lost, c.lost) {
			t.Errorf("%s: it would lose %q, want %q", name, lost, c.lost)
		}
		if again := lostLines(parse(c.unit), parse(shipped), parse(c.dropIn+lost)); again != nil {
			t.Errorf("%s: the advised drop-in lacks %q", name, again)
		}
	}
}

func TestTheScriptsKeepMovedDataInReach(t *testing.T) {
	w, root := newTwin(t, "replica-0", "/var/lib/bfsd/replica-0")
	unit := root + "/etc/systemd/system/bfsd-replica@.service"
	kit.Write(t, root+"/by hand/bfsd-replica@.service", kit.Read(t, unit), 0o644)
	kit.Write(t, root+"/by hand/install", strings.NewReplacer("/etc", root+"/etc", "/usr/local", root+"/usr/local").Replace(string(embedded()["install"])), 0o644)
	kit.Write(t, unit, movedUnit(), 0o644)
	kit.Must(t, os.Chtimes(unit, w.run.modified.AddDate(-1, 0, 0), w.run.modified.AddDate(-1, 0, 0)))
	installByHand := func() (string, error) {
		out, err := exec.CommandContext(t.Context(), "sh", root+"/by hand/install", "replica", "0").CombinedOutput()
		return string(out), err
	}

	w.edit(editShared)
	w.deploySaying(Options{Pause: true}, "nothing was changed", "    | ExecStart=\n", "--dir /big/replica-0")
	if out, err := installByHand(); err == nil || !strings.Contains(out, "names the data directory /big/") {
		t.Errorf("install: %v\n%s", err, out)
	}
	if kit.Read(t, unit) != movedUnit() {
		t.Fatal("the edited unit is replaced")
	}

	kit.Write(t, root+"/etc/systemd/system/bfsd-replica@0.service.d/override.conf", movedDropIn, 0o644)
	w.deploySaying(Options{Pause: true, DryRun: true}, "result: <nil>")
	if out, err := installByHand(); err != nil {
		t.Errorf("install with a drop-in: %v\n%s", err, out)
	}
}

func TestTheScriptTellsMovedDataAndAHomeOnNFS(t *testing.T) {
	w, root := newTwin(t, "replica-0", "/var/lib/bfsd/replica-0")
	kit.Write(t, root+"/usr/local/bin/getent", "#!/bin/sh\necho ann:x:1:1::/home/ann:/bin/sh\n", 0o755)
	kit.Write(t, root+"/proc/mounts", "a:/ /home nfs4 rw 0 0\n", 0o644)
	w.edit(editShared)
	w.deploySaying(Options{Pause: true, Caution: errors.New}, "the home directory of r0.example")

	kit.Must(t, os.Rename(os.Getenv("DATA"), root+"/big"))
	kit.Write(t, root+"/etc/bfsd/replica-0/started-0-01", `{"dir":"`+root+`/big"}`, 0o644)
	w.deploySaying(Options{Pause: true}, "nothing was changed", "its data is in /big,")
}

// systemctl edit --full bfsd-replica@0 makes such a unit. It outranks the shipped one, and stays.
func TestAReplicasOwnUnitMayNameItsMovedData(t *testing.T) {
	w, root := newTwin(t, "replica-0", "/var/lib/bfsd/replica-0")
	kit.Must(t, os.Rename(os.Getenv("DATA"), root+"/big"))
	kit.Write(t, root+"/etc/bfsd/replica-0/started-0-01", `{"dir":"`+root+`/big"}`, 0o644)
	kit.Write(t, root+"/etc/systemd/system/bfsd-replica@0.service", movedUnit(), 0o644)
	w.edit(editShared)
	w.deploySaying(Options{Pause: true, DryRun: true}, "result: <nil>")
}

// Since 0.10 a service can name its passphrase in the environment.
func TestAPassphraseInAUnitsEnvironmentNeedsADropIn(t *testing.T) {
	shipped := string(embedded()[unitFiles[roleReplica]])
	edited := strings.Replace(shipped, "User=bfsd", "Environment=BFSD_PASSPHRASE_FILE=/etc/bfsd/phrase\nUser=bfsd", 1)
	if lostLines(parseUnit([]byte(edited), "2"), parseUnit([]byte(shipped), "2"), nil) == nil {
		t.Error("deploy would replace the unit, and the replica could not open its key")
	}
}
