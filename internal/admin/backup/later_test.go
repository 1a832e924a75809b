package backup

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"slices"
	"testing"

	"bfsd/fsstate/fsop"
	"bfsd/internal/test/kit"
)

// laterArchive returns the sealed entries of an archive whose manifest has other lines for its
// version, and something unknown after them.
func laterArchive(t *testing.T, lines string, chain []byte) []byte {
	manifest, err := new(Manifest).encode()
	manifest = bytes.Replace(manifest, []byte("version = 3\n"), []byte(lines), 1)
	var out bytes.Buffer
	a := writer{out: bufio.NewWriter(&out)}
	a.meta(manifestPath, 0, manifest)
	a.meta(clusterPath, 0, seal(slices.Concat(manifest, chain), testCluster))
	if chain != nil {
		a.meta(chainPath, 0, chain)
	}
	a.meta("bfsd-backup/novelty", 0, []byte("unknown"))
	kit.Must(t, err, a.err, a.out.Flush())
	return out.Bytes()
}

func TestAnArchiveOfALaterReleaseIsNotDamaged(t *testing.T) {
	for _, lines := range []string{"version = 4\nnovelty = 1\n", fmt.Sprintf("version = 3\nfeature_level = %d\n", fsop.LevelNewest+1)} {
		for _, chain := range [][]byte{nil, []byte("a link\n")} {
			if _, err := read(laterArchive(t, lines, chain)); !errors.Is(err, fsop.ErrTooOld) || errors.Is(err, ErrDamaged) {
				t.Errorf("with %q and the chain %q: %v", lines, chain, err)
			}
		}
	}
}

func TestAWrongBitMakesNoLaterRelease(t *testing.T) {
	data := bytes.Replace(archive(t, newBuild(t).fs), []byte("version = 3"), []byte("version = 7"), 1)
	if _, err := read(data); errors.Is(err, fsop.ErrTooOld) || !errors.Is(err, ErrDamaged) {
		t.Error(err)
	}
}
