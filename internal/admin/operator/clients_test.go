package operator

import (
	"path/filepath"
	"testing"

	"pgregory.net/rapid"

	"bfsd/internal/cluster/exports"
	"bfsd/internal/test/kit"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

// A gateway may be called "100", like a room or a rack. "bfsd gateway remove 100" must not remove another one with that number.
func TestAClientsNameComesBeforeANumber(t *testing.T) {
	cluster := &config.Cluster{Clients: []config.Client{{ID: 100, Name: "desk"}, {ID: 101, Name: "100"}, {ID: 102, Name: "lab"}}}
	for text, want := range map[string]string{"100": "100", "101": "100", "102": "lab", "desk": "desk"} {
		if c, err := Client(cluster, text); err != nil || c.Name != want {
			t.Errorf("%s means %+v, %v; want %s", text, c, err, want)
		}
	}
}

// An interrupted gateway add leaves a number in the exports, which the next client gets.
func TestAnotherRoleGetsNoExportsOfAnInterruptedGateway(t *testing.T) {
	dir := t.TempDir()
	w := rapid.Custom(func(t *rapid.T) *town { return newTown(t, dir) }).Example(1)
	w.keyFile = filepath.Join(dir, "key")
	_, _, err := w.CloseExports(nil, "")
	kit.Must(t, err)
	now, err := w.settings()
	kit.Must(t, err)
	interrupted := config.Client{ID: wire.ClientID(now.Settings.Highest) + 1}
	kit.Must(t, w.admit(&now.Settings, &interrupted, exports.Grant{}))

	added, _, err := w.AddClient(config.Client{Name: "tape", Backup: true}, nil)
	kit.Must(t, err)
	usable, _, err := w.Rights(added.ID)
	kit.Must(t, err)
	if added.ID != interrupted.ID || len(usable) > 0 {
		t.Errorf("backup key %d, after gateway %d, may use %+v", added.ID, interrupted.ID, usable)
	}
}
