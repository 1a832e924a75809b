package clusterdir

import (
	"os"
	"path/filepath"
	"testing"
	"testing/fstest"
)

func TestAJoinKeyOverwritesNothing(t *testing.T) {
	for _, test := range []struct {
		files       fstest.MapFS
		gone        bool
		home, oldIn string
	}{
		{fstest.MapFS{"replica-1/key": {}}, true, "replica-2", "replica-1"},
		{fstest.MapFS{"replica-2/key": {}}, true, "replica-2", "retired-keys/replica-2"},
		{fstest.MapFS{"replica-2/key": {}}, false, "joining/replica-2", "replica-2"},
		{fstest.MapFS{"replica-2/key": {}, "replica-2/lock": {}, "joining/replica-2/lock": {}}, true, "joining-2/replica-2", "replica-2"},
	} {
		dir := t.TempDir()
		if err := os.CopyFS(dir, test.files); err != nil {
			t.Fatal(err)
		}
		if home, _, err := JoinHome(dir, 2, test.gone); err != nil || home != test.home {
			t.Errorf("%+v: the key goes to %s (%v)", test, home, err)
		}
		if _, err := os.Stat(filepath.Join(dir, test.oldIn, "key")); err != nil {
			t.Errorf("%+v: %v", test, err)
		}
	}
}
