package backup

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"fmt"
	"testing"

	"bfsd/fsstate"
	"bfsd/fsstate/fsop"
	"bfsd/internal/test/kit"
)

// version1 returns the archive of a state as release 0.11 wrote it.
func version1(t *testing.T, s *fsstate.Snapshot) []byte {
	var out bytes.Buffer
	a, m := writer{out: bufio.NewWriter(&out), state: s, release: func(_, _ []byte) {}}, manifestOf(s)
	m.oldVersion, m.Level = 1, s.FeatureLevel()
	manifest, err := m.encode()
	taken := m.Taken.UnixNano()
	a.meta(manifestPath, taken, manifest)
	a.meta(clusterPath, taken, seal(manifest, testCluster))
	a.skeleton(taken)
	kit.Must(t, err, eachEntry(s, &m, func(o *fsstate.Object, e *entry) error {
		if e.typ != typeFile {
			a.write(e.oldHeader())
			return nil
		}
		var data []byte
		runs, _ := a.runs(o.Ino)
		e.sparse = !whole(runs, o.Size)
		if e.sparse {
			data = encodeMap(runs, o.Size)
			data = append(data, make([]byte, padding(uint64(len(data))))...)
		}
		err := s.Pages(o.Ino, func(_ uint64, page []byte) error {
			data = append(data, page...)
			return nil
		})
		e.size = uint64(len(data))
		a.write(e.oldHeader(), data)
		a.pad()
		return err
	}))
	a.zeros(trailer(a.written))
	kit.Must(t, a.err, a.out.Flush())
	return out.Bytes()
}

// The sum is that of the archive which the code of release 0.11 writes for this state.
func TestAnArchiveOfVersion1Opens(t *testing.T) {
	const want = "ad425f4c7e07e80138d150e9aaa4322fa2d3c6bf9ff85ca7d787e5b866e99850"
	b := everything(t)
	b.fs.Raise(10)
	b.set(b.at("/directory/large"), fsop.SetAttrs{ACL: aclFor(1)})
	b.do(&fsop.SetXattr{Object: b.root(), Name: "tag", Value: []byte("blue")})
	data := version1(t, b.fs.Snapshot())
	if got := fmt.Sprintf("%x", sha256.Sum256(data)); got != want {
		t.Fatalf("the archive has the sum %s", got)
	}
	if got, err := read(data); err != nil || got.State.Root() != b.fs.Root() {
		t.Errorf("another state came back: %v", err)
	}
}

// Releases 0.4 to 0.9 and 0.10 to 0.11 name the command differently, in archives of a stopped replica.
func TestTheManifestsOfEarlierReleasesOpen(t *testing.T) {
	for _, release := range []string{"0.9", "0.11"} {
		m, err := decodeManifest([]byte(kit.Read(t, "testdata/stopped-"+release+".toml")))
		if err != nil || m.Checkpoint == nil || !m.chained || !m.old() {
			t.Errorf("release %s: %+v, %v", release, m, err)
		}
	}
}

// A reader accepts only the bytes that it would write, comments included. So whatever changes this
// sum needs a new version.
func TestVersion3KeepsItsBytes(t *testing.T) {
	const want = "eef8327016890f5acbd836c142a55fd40f8b4efe440729faf027ebb8f7931502"
	b := everything(t)
	b.fs.Raise(fsop.LevelXattrs + 1)
	b.do(&fsop.SetXattr{Object: b.root(), Name: "tag", Value: []byte("blue")})
	b.set(b.at("/directory/large"), fsop.SetAttrs{ACL: aclFor(1)})
	b.do(&fsop.Link{Object: b.at("/holes/at the very end"), Dir: b.root(), Name: "é, a sparse link"})
	s := b.fs.Snapshot()
	m := manifestOf(s)
	m.Lost, m.Missing, m.Chain = 1, 2, []byte("a link\n")
	m.Checkpoint = &Checkpoint{Sequence: 64, Root: m.Root, State: s}
	sum := sha256.New()
	kit.Must(t, Write(sum, m, testCluster, s, nil, func(_, _ []byte) {}))
	if got := fmt.Sprintf("%x", sum.Sum(nil)); got != want {
		t.Errorf("the archive has the sum %s", got)
	}
}
