package rollout

import (
	"encoding/base64"
	"strings"
	"testing"
	"testing/synctest"

	"bfsd/fsstate/fsop"
	"bfsd/internal/test/kit"
	"bfsd/replica/auth"
	"bfsd/replica/config"
)

// withCluster runs a test on a model in which four replicas, a gateway and a mirror work.
func withCluster(t *testing.T, test func(*model)) {
	synctest.Test(t, func(t *testing.T) {
		w := newModel(t, 4)
		kit.Must(t, w.deploy(Options{}))
		w.log.Reset()
		test(w)
	})
}

// says makes a host report these names and values.
func (w *model) says(member string, pairs ...string) {
	w.hosts[member].amend = func(f *facts) {
		for i := 0; i < len(pairs); i += 2 {
			f.set(pairs[i], pairs[i+1])
		}
	}
}

func (w *model) upgrade() { w.programs = []*program{modelProgram(12, 0)} }

func (w *model) stopReplicas(ids ...int) {
	for _, id := range ids {
		w.replicas[id].process = nil
	}
}

// editEverywhere changes the file as if the cluster had begun with it.
func (w *model) editEverywhere(edit func(*config.Cluster)) {
	w.edit(edit)
	for _, h := range w.hosts {
		h.file = w.dir.file
	}
	kit.Must(w.t, w.deploy(Options{}))
}

func hostSays(pairs ...string) func(*model) {
	return func(w *model) { w.says("replica-0", pairs...) }
}

func stoppedHostSays(pairs ...string) func(*model) {
	return func(w *model) {
		w.stopReplicas(0)
		w.says("replica-0", pairs...)
	}
}

func hostHas(fault hostFault) func(*model) { return func(w *model) { w.replicas[0].fault = fault } }

func editing(edit func(*config.Cluster)) func(*model) { return func(w *model) { w.edit(edit) } }

func preparing(prepare func(*deployment)) func(*model) { return func(w *model) { w.prepare = prepare } }

func only(members ...string) Options { return Options{Members: members} }

// Each situation begins with a working cluster and an edit of cluster.toml.
var refusals = map[string]struct {
	problem string
	options Options
	arrange func(*model)
}{
	"old-epoch": {"the replicas have changed since", Options{}, preparing(func(d *deployment) { d.report.Epoch++ })},
	"no-import": {"--restore is for", Options{Restore: true}, func(*model) {}},
	"former-operator": {"has lost its access", Options{ReplaceConfig: true}, func(w *model) {
		w.edit(addStranger)
		w.clients.Removed = []uint32{150}
	}},
	"added-client": {"bfsd gateway remove 103", Options{ReplaceConfig: true}, func(w *model) {
		w.addLaptop()
		w.edit(dropLaptops)
	}},
	"lacking-client": {"bfsd gateway remove 100", Options{}, editing(func(c *config.Cluster) { c.Clients = c.Clients[1:] })},
	"edited-client":  {"no file adds a client", Options{}, signedMembers(addStranger)},
	"edited-role":    {"no file changes these", Options{}, signedMembers(func(c *config.Cluster) { c.Clients[2].Backup = true })},
	"edited-key":     {"use bfsd key replace", Options{}, signedMembers(func(c *config.Cluster) { c.Clients[2].Key = auth.GenerateKey().Public() })},
	"expired-rescue": {"older than a day", Options{}, func(w *model) {
		signedMembers(func(c *config.Cluster) { c.Clients[2].ID, c.Clients[2].Name = 123_456, fsop.HeirName(0) })(w)
		w.prepare = func(d *deployment) { d.rescuing = true }
	}},
	"forged-file": {"Copy nothing from this host", Options{}, hostHas(forgesFile)},
	"later-epoch": {"has later keys", Options{ReplaceConfig: true}, hostHas(forgesEpoch)},
	"later-key": {"has later keys", Options{ReplaceConfig: true}, func(w *model) {
		w.replicas[0].file = w.dir.file.edited(func(c *config.Cluster) { c.Clients[0].KeyNumber++ })
	}},
	"changed-elsewhere": {outdatedAdvice, Options{}, func(w *model) {
		w.replicas[0].file = w.dir.file.edited(editOwn)
		w.replicas[1].file = w.replicas[0].file
	}},
	"first-run-settings": {"did not come from here", Options{}, func(w *model) { w.dir.notes = []byte("{}") }},
	"first-run-date": {"did not come from here", only("desk=desk.example"), func(w *model) {
		w.dir.notes = []byte("{}")
		w.says("desk", "config-time", "9999999999")
	}},
	"permanent": {"cannot change", Options{}, editing(func(c *config.Cluster) { c.Seed[0]++ })},
	"interval":  {"must divide", Options{Pause: true}, editing(func(c *config.Cluster) { c.Tunables.CheckpointInterval++ })},
	"fewer-slots": {"lower it afterwards", Options{Pause: true}, func(w *model) {
		w.runRelease(8)
		w.edit(func(c *config.Cluster) { c.Tunables.ClientSlots-- })
	}},
	"some-replicas": {"deploy all replicas", only("replica-0"), editing(editShared)},
	"memory": {"all files are lost", Options{Pause: true}, func(w *model) {
		w.editEverywhere(func(c *config.Cluster) { c.Durability = config.Memory })
		w.edit(editShared)
	}},
	"no-pause":              {"must stop together", Options{}, editing(editShared)},
	"no-spare":              {"would leave no quorum", only("replica-1"), func(w *model) { w.stopReplicas(0) }},
	"no-quorum":             {"start them first", only("desk"), func(w *model) { w.stopReplicas(0, 1) }},
	"loopback":              {"is on loopback", Options{}, editing(func(c *config.Cluster) { c.Replicas[0].Peer = "127.0.0.1:1" })},
	"login":                 {"logging in", Options{}, hostHas(refusesLogins)},
	"tools":                 {"it lacks systemd", Options{}, hostSays("lacks", "systemd")},
	"processor":             {"no program fits", Options{}, hostSays("processor", "aarch64")},
	"level":                 {"feature level 11", Options{}, func(w *model) { w.level = 11 }},
	"old-program":           {"with its own program", Options{}, func(w *model) { w.programs = []*program{modelProgram(10, 0), w.programs[0]} }},
	"old-package":           {"upgrade its package first", Options{}, hostSays("packaged", "yes", "version", "bfsd 0.10")},
	"too-old-some-replicas": {"Deploy all replicas:\n    bfsd deploy --config cluster.toml desk=desk.example replica-0 replica-1 replica-2 replica-3", only("desk"), oldCluster(10)},
	"too-old-two-skipped":   {"backup=backup.example replica-0 replica-1", Options{Skip: []string{"replica-0", "replica-1"}}, oldCluster(10)},
	"too-old-memory": {"make a backup with the old program", Options{Pause: true}, func(w *model) {
		w.editEverywhere(func(c *config.Cluster) { c.Durability = config.Memory })
		w.runRelease(10)
	}},
	"old-gateway": {"replica-3 backup=backup.example desk=desk.example", Options{Skip: []string{"desk"}, Pause: true}, oldCluster(9)},
	"old-gateway-rolling": {"the gateway desk would lose its link", Options{Skip: []string{"desk"}}, func(w *model) {
		w.hosts["desk"].runRelease(9)
		w.upgrade()
	}},
	"old-backup":    {"add --skip backup", only("replica-0", "replica-1", "replica-2", "replica-3", "desk"), oldCluster(9)},
	"downgrade":     {"deploy with the later one", Options{}, hostSays("version", "bfsd 0.12", "program", "later")},
	"other-cluster": {"belongs to another cluster", Options{}, (*model).importBackup},
	"unknown-store": {"says whose", Options{}, func(w *model) { w.replicas[0].modelFiles = modelFiles{} }},
	"other-replica": {"it has /etc/bfsd/replica-1", Options{}, hostSays("replica", "replica-1")},
	"other-client":  {"it has the key of client 101", Options{}, func(w *model) { w.hosts["desk"].key = w.keys["backup"] }},
	"two-gateways": {"is to run there, too", only("desk", "laptop103=desk.example"), func(w *model) {
		w.addLaptop()
		w.hosts["laptop103"] = w.hosts["desk"]
	}},
	"neighbour": {"shares its program", only("desk"), func(w *model) {
		w.upgrade()
		w.says("desk", "replica", "replica-0")
	}},
	"no-key":         {"its key is neither", Options{}, func(w *model) { w.replicas[0].key = nil }},
	"runs-elsewhere": {"it runs already", Options{}, hostHas(deniesRunning)},
	"newcomer": {"would lose its key", only("replica-0"), preparing(func(d *deployment) {
		d.members[0].joins = true
		d.members[0].key = publicKeys()[0]
	})},
	"clock":   {"its clock differs", Options{}, hostSays("clock", "1")},
	"address": {"is no address", Options{}, stoppedHostSays("addresses", "192.0.2.1", "resolved", "192.0.2.2")},
	"port":    {"port 12050 is taken", Options{}, stoppedHostSays("port", "2F12")},
	"no-genesis": {"needs the restored files", Options{Restore: true}, func(w *model) {
		w.importBackup()
		w.prepare = func(d *deployment) { d.genesis = 0 }
	}},
	"edited-unit": {"systemctl edit bfsd-replica@0", Options{}, func(w *model) { w.replicas[0].moveData() }},
	"neighbours-unit": {"systemctl edit bfsd-replica@0", only("desk"), func(w *model) {
		w.says("desk", "replica", "replica-0", "unit-of-replica-0", base64.StdEncoding.EncodeToString([]byte(movedUnit())))
	}},
	"moved-data": {"its data is in /big/replica-0", Options{}, func(w *model) { w.replicas[0].moved = true }},
	"read-only":  {"is read-only", Options{}, hostHas(readOnly)},
	"no-stat":    {"does not tell the free space", Options{}, hostSays("/root", "")},
	"space":      {"free some space", Options{}, hostSays("/root", "1 4096 1 0 0")},
	"inodes":     {"1 inode left", Options{}, hostSays("/root", "1 4096 99999 100 1")},
}

func TestRefusals(t *testing.T) {
	for name, c := range refusals {
		t.Run(name, func(t *testing.T) {
			withCluster(t, func(w *model) {
				w.edit(editOwn)
				c.arrange(w)
				if err := w.deploy(c.options); !isRefusal(err) || !strings.Contains(err.Error(), c.problem) {
					w.failf("want a refusal with %q", c.problem)
				}
			})
		})
	}
}

func TestWrongArgumentsAreRefused(t *testing.T) {
	withCluster(t, func(w *model) {
		w.addLaptop()
		d := w.load(Options{})
		for problem, members := range map[string][]string{"named twice": {"desk", "gateway-100"}, "not known yet": {"laptop103"}, "is no replica": {"operator"}} {
			d.Members = members
			if _, err := d.choose(d.allMembers(nil)); err == nil || !strings.Contains(err.Error(), problem) {
				w.failf("%v: %v, want %q", members, err, problem)
			}
		}
	})
}

// signedMembers edits the file of a cluster whose members no file changes.
func signedMembers(edit func(*config.Cluster)) func(*model) {
	return func(w *model) {
		w.upgrade()
		w.level = uint32(fsop.LevelSignedMembers)
		w.edit(edit)
	}
}
