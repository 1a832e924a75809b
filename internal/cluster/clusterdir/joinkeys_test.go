package clusterdir

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/fstest"

	"bfsd/internal/test/kit"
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

// The directory tls may be a front end's only one, so neither code nor advice may delete it.
func TestAKeyBesideACertificateIsErasedAlone(t *testing.T) {
	dir := t.TempDir()
	kit.Must(t, os.CopyFS(dir, fstest.MapFS{"replica-2/key": {}, "replica-2/tls/tls.key": {}}))
	home := Replica(dir, 2)
	if got := KeyCopies(dir, 2, ""); !slices.Equal(got, []string{filepath.Join(home, "key")}) {
		t.Errorf("the operator is told to delete %q", got)
	}
	kit.Must(t, RemoveJoinKey(home), RemoveJoinKey(home))
	if left, _ := os.ReadDir(home); len(left) != 1 || left[0].Name() != "tls" {
		t.Errorf("the directory has %v, want only tls", left)
	}
}
