package rollout

import (
	"os"
	"strings"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/replica/config"
)

func TestNoRunLogsInToARevokedGateway(t *testing.T) {
	withCluster(t, func(w *model) {
		w.clients.Removed = []uint32{100}
		w.onCall = func(call, member string) error {
			if member == "desk" {
				w.failf("%s on the revoked gateway's host", call)
			}
			return nil
		}
		w.upgrade()
		kit.Must(t, w.deploy(Options{}))
		if !strings.Contains(w.said, "desk on desk.example: revoked, so it is left out") {
			w.failf("the run does not say why it leaves desk out")
		}
		if err := w.deploy(only("desk")); !isRefusal(err) || !strings.Contains(w.said, "bfsd gateway add desk") {
			w.failf("a run for desk alone is not refused with advice")
		}
	})
}

func TestOnlyTheRevokedClientsHostIsForgotten(t *testing.T) {
	dir := t.TempDir()
	desk := &config.Client{ID: 100, Name: "desk"}
	kit.Must(t, ForgetHost(dir, desk))
	if _, err := os.Stat(notesPath(dir)); err == nil {
		t.Error("a directory that has never deployed has got a deploy.json")
	}

	const before = `{"user": "admin", "members": {"gateway-100": {"host": "desk.example"}, "gateway-103": {"host": "laptop.example"}}}`
	kit.Must(t, writeNotes(dir, []byte(before)))
	kit.Must(t, ForgetHost(dir, desk))
	after := kit.Read(t, notesPath(dir))
	if strings.Contains(after, "desk.example") || !strings.Contains(after, "laptop.example") || !strings.Contains(after, "admin") {
		t.Errorf("deploy.json should lack only desk:\n%s", after)
	}
}
