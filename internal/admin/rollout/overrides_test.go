package rollout

import (
	"errors"
	"slices"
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
		kit.Must(w.t, w.deploy(usual))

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

func TestNoFlagInstallsAFileThatLacksAClient(t *testing.T) {
	withCluster(t, func(w *model) {
		w.colleagueEdits(addStranger)
		w.deploySaying(Options{ReplaceConfig: true}, "bfsd gateway remove 150")
		w.wantDeployed(0)
	})
}

func TestThePrintedCommandKeepsTheOverrides(t *testing.T) {
	withCluster(t, func(w *model) {
		w.edit(editShared)
		w.deploySaying(Options{Pause: true, ReplaceConfig: true}, "--pause --replace-config\n")
	})
}
