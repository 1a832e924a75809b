package clusterdir

import (
	"path/filepath"
	"testing"

	"bfsd/internal/test/kit"
	"bfsd/replica/config"
)

func TestADirectoryOfAnEarlierReleaseIsACopyOnlyAtAnotherPort(t *testing.T) {
	for _, c := range []struct {
		record, nfs string
		isCopy      bool
	}{
		{`{}`, "127.0.0.1:12049", false},
		{`{}`, "127.0.0.1:13049", true},
		{`{"flags":["--nfs=10.0.0.1:13049"]}`, "10.0.0.1:13049", false},
		{`{"flags":["--nfs=10.0.0.1:13049"]}`, "10.0.0.1:12049", true},
		{`{"flags":["--nfs=10.0.0.1:13049"]}`, "10.0.0.2:12049", false},
		{`{"flags":["--nfs=10.0.0.1:0"]}`, "10.0.0.1:40000", false},
		{`damaged`, "127.0.0.1:13049", false},
	} {
		dir := t.TempDir()
		kit.Write(t, filepath.Join(dir, upStarted), c.record, 0o644)
		if found := FindCopy(dir, new(config.Cluster), c.nfs); (found != Copy{}) != c.isCopy {
			t.Errorf("with the record %s and the address %s, it is %+v", c.record, c.nfs, found)
		}
	}
}
