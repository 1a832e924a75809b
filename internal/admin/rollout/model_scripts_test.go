package rollout

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"testing"
	"time"

	"bfsd/internal/test/kit"
)

// hostCommands stand in for ssh and for the commands that need root. This ssh moves all the paths of
// host.sh and install below $ROOT.
var hostCommands = map[string]string{
	"ssh": `[ "$1" != -G ] || exec printf '\ncontrolpath own\n'
move="s#/(etc|root|proc|mnt/bfsd|var/lib|usr/local|usr/lib|usr/bin/bfsd)\b#$ROOT&#g"
for line; do :; done
line=$(printf %s "$line" | sed -E "$move")
case $line in
*"tar -x"*) sh -c "$line" && sed -i -E "$move" "$ROOT"/root/.bfsd-deploy/*/install ;;
*) said=$(sed -E "$move" | sh -c "$line"); status=$?; echo "$said" | sed "s#$ROOT##"; exit $status ;;
esac`,
	"systemctl": `cd "$ROOT"
case $* in
show*) if [ -f proc/1/exe ]; then echo MainPID=1; else echo MainPID=0; fi ;;
*is-enabled*) [ -f enabled ] ;;
*is-active*) [ -f proc/1/exe ] ;;
enable*) : >enabled ;;
disable*) rm -f enabled proc/1/exe ;;
stop*) rm -f proc/1/exe ;;
*start*) cp usr/local/bin/bfsd proc/1/exe; mkdir -p "$DATA/store"; : >"$DATA/store/high-water" ;;
esac`,
	"install":    `if [ "$1" = -d ]; then mkdir -p "$4"; else cp -p "$8" "$9"; fi`,
	"date":       `exec /bin/date "$(echo "$1" | sed s/%3N/%N/)"`, // as that of uutils
	"journalctl": `[ "$1" != _PID=1 ] || echo 'a checkpoint, signed by all'`,
	"setpriv":    `shift 3; exec "$@"`,
	"id":         "echo 0",
	"chown":      "",
	"sync":       "",
	"getent":     "",
}

// twinWorld makes each call for one member also with the real scripts, and compares the facts.
type twinWorld struct {
	*model
	member string
}

func (w twinWorld) scripts() *machines { return &machines{deployment: w.run, ctx: w.t.Context()} }

func (w twinWorld) send(m *member) error {
	if m.name == w.member {
		kit.Must(w.t, w.scripts().send(m))
	}
	return w.model.send(m)
}

func (w twinWorld) sendGenesis(m *member, from uint64) error {
	if m.name == w.member {
		kit.Must(w.t, w.scripts().sendGenesis(m, from))
	}
	return w.model.sendGenesis(m, from)
}

func (w twinWorld) step(m *member, name string, args ...string) (string, error) {
	want, err := w.model.step(m, name, args...)
	if m.name != w.member || err != nil {
		return want, err
	}
	got, err := w.scripts().step(m, name, args...)
	if err != nil || !slices.Equal(releaseIn(got), releaseIn(want)) {
		w.failf("%s: the script says %q, and the model %q: %v", name, got, want, err)
	}
	return got, nil
}

func (w twinWorld) look(m *member) error {
	if m.name != w.member {
		return w.model.look(m)
	}
	kit.Must(w.t, w.scripts().look(m))
	modelled := w.hosts[m.name].look(m)
	for _, name := range []string{"system", "stamp", "enabled", "store", "genesis", "read-only", "mirrored", "shared", "program", "version", "replica", "key", "running"} {
		if m.host.get(name) != modelled.get(name) {
			w.failf("%s: the script says %q, and the model %q", name, m.host.get(name), modelled.get(name))
		}
	}
	if m.host.fileDigest != modelled.fileDigest || !reflect.DeepEqual(m.host.key, modelled.key) {
		w.failf("the script and the model have different files")
	}
	m.host.set("processor", modelled.get("processor"))
	m.host.set("addresses")
	return nil
}

// newTwin returns a model in which one member's host also is the directory root, with its data in data.
func newTwin(t *testing.T, member, data string) (w *model, root string) {
	if runtime.GOOS != "linux" {
		t.Skip("the scripts are for Linux")
	}
	root = t.TempDir()
	for name, script := range hostCommands {
		kit.Write(t, filepath.Join(root, "usr/local/bin", name), "#!/bin/sh\n"+script+"\n", 0o755)
	}
	for _, name := range []string{"genesis", "proc/mounts", "proc/1/stat", "etc/systemd/system/other.service"} {
		kit.Write(t, filepath.Join(root, name), "\n", 0o644)
	}
	t.Setenv("PATH", root+"/usr/local/bin:"+os.Getenv("PATH"))
	t.Setenv("ROOT", root)
	t.Setenv("DATA", root+data)
	w = newModel(t, 4)
	w.prepare = func(d *deployment) {
		var err error
		d.text, err = d.file.Encode()
		kit.Must(t, err)
		w.dir.file.text = d.text
		d.dir = root
		d.Timeout = time.Minute
		d.world = twinWorld{w, member}
	}
	kit.Must(t, w.deploy(Options{}))
	return w, root
}

func TestTheModelAnswersLikeTheScripts(t *testing.T) {
	for member, data := range map[string]string{"replica-0": "/var/lib/bfsd/replica-0", "backup": "/var/lib/bfsd-mirror"} {
		t.Run(member, func(t *testing.T) {
			w, _ := newTwin(t, member, data)
			w.upgrade()
			w.programs[0].release = nil
			w.edit(editShared)
			w.onCall = func(call, member string) error {
				if call == "start" && member != "backup" {
					return os.ErrInvalid
				}
				return nil
			}
			w.deploySaying(Options{Pause: true}, "starting again")
			w.onCall = nil
			w.importBackup()
			kit.Must(t, w.deploy(Options{Restore: true}))
		})
	}
}

func TestARestoreFindsMovedDataAndKeepsAnEditedUnit(t *testing.T) {
	w, root := newTwin(t, "replica-0", "/var/lib/bfsd/replica-0")
	kit.Must(t, os.Rename(os.Getenv("DATA"), root+"/big disk"))
	t.Setenv("DATA", root+"/big disk")
	kit.Write(t, root+"/etc/bfsd/replica-0/started-0-01", fmt.Sprintf(`{"dir":%q,"disk":"/"}`, root+"/big disk"), 0o644)
	kit.Write(t, root+"/etc/systemd/system/bfsd-replica@.service", "edited", 0o644)
	kept := "bfsd-replica@.service.old-" + digest([]byte("edited"))[:8]
	w.importBackup()
	w.deploySaying(Options{Restore: true}, kept, "r0.example: works")
	kit.Read(t, root+"/big disk/store.old-1/high-water")
	if got := kit.Read(t, root+"/etc/systemd/system/"+kept); got != "edited" {
		t.Errorf("the kept unit has %q", got)
	}
}
