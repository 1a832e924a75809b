package rollout

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/replica/config"
)

// A site whose home directories are on another NFS server must be able to use --pause, and still
// be kept from revoking an operator with an outdated cluster.toml.
func TestTheWayPastNFSRevokesNobody(t *testing.T) {
	withCluster(t, func(w *model) {
		w.prepare = func(d *deployment) { d.dirOnNFS = true }
		w.edit(editShared)
		usual := Options{Pause: true}
		if err := w.deploy(usual); err != nil && strings.Contains(w.said, "add --force") {
			usual.Overwrite = true // as the message and the changelog advise
			kit.Must(w.t, w.deploy(usual))
		}

		mine := w.dir.file
		w.editEverywhere(addStranger) // a colleague has added an operator, and deployed
		w.dir.file = mine
		w.edit(editShared)
		w.log.Reset()
		_ = w.deploy(usual) // the hosts' files tell
		if !slices.ContainsFunc(w.replicas[0].file.Clients, func(c config.Client) bool { return c.Name == "stranger" }) {
			w.failf("the usual command has dropped the colleague's operator")
		}
	})
}

func TestARestoreFromADirectoryOnNFSAsksFirst(t *testing.T) {
	withCluster(t, func(w *model) {
		w.importBackup()
		w.prepare = func(d *deployment) { d.dirOnNFS = true }
		w.deploySaying(Options{Restore: true, Caution: errors.New}, "needs files on NFS: the cluster directory.")
		w.wantDeployed(0)
		kit.Must(w.t, w.deploy(Options{Restore: true}))
	})
}

// Scripts of 0.9 and 0.10 have one flag for both guards.
func TestTheOlderForceStillInstallsAnOutdatedFile(t *testing.T) {
	withCluster(t, func(w *model) {
		w.colleagueEdits(addStranger)
		w.deploySaying(Options{}, "add --drop 150", "add --replace-config")
		kit.Must(w.t, w.deploy(Options{Overwrite: true}))
		w.wantDeployed(4)
	})
}

// A colleague may add an operator after the checks. Then only the guard of deploy/install is left.
func TestInstallMayDropAnOperatorOnlyIfOneIsNamed(t *testing.T) {
	for _, operator := range []bool{false, true} {
		withCluster(t, func(w *model) {
			w.editEverywhere(func(c *config.Cluster) {
				c.Clients = append(c.Clients, config.Client{ID: 150, Name: "old", Operator: operator})
			})
			w.edit(dropLaptops)
			kit.Must(w.t, w.deploy(Options{Drop: []uint32{150}, ReplaceConfig: true}))
			if w.replicas[0].mayDropOperators != operator {
				w.failf("client 150 is an operator: %v; install may drop operators: %v", operator, !operator)
			}
		})
	}
}

func TestThePrintedCommandKeepsTheOverrides(t *testing.T) {
	withCluster(t, func(w *model) {
		w.edit(editShared)
		w.deploySaying(Options{Pause: true, Drop: []uint32{103, 104}, ReplaceConfig: true}, "--pause --drop 103 --drop 104 --replace-config\n")
	})
}
