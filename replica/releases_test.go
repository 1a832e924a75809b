package replica_test

import (
	"slices"
	"testing"
	"time"

	"bfsd/internal/test/world"
	"bfsd/replica/config"
	"bfsd/replica/transport"
)

func TestTheStatusHasTheReleaseOfABackupMachineThatHasLeft(t *testing.T) {
	world.Run(t, toys(config.Memory, 16), func(t *testing.T, w *world.World) {
		backup := w.Identity("backup")
		_, _, err := copyState(w, backup, "probe", time.Minute)
		w.Must(err)
		w.Until("its link to end", func() bool { return !w.Replicas[0].Node().Transport().Connected(backup.Principal) })
		got := w.Replicas[0].Status().Releases
		if len(got) != 1 || got[0].Release != transport.Release || got[0].Outdated || !slices.Contains(got[0].Clients, backup.Principal.ID) {
			t.Errorf("the releases are %+v", got)
		}
	})
}
