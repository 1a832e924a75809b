package backup

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"

	"bfsd/fsstate"
	"bfsd/internal/core/fsop"
	"bfsd/internal/test/kit"
)

// The code of release 0.11 has written this archive, of everything with an ACL and an xattr.
func TestAnArchiveOfVersion1Opens(t *testing.T) {
	const root = "153c05ebfc249b06e679c8fb322afb62e37d90f953d455c359892455e17832e0"
	b, err := Read(strings.NewReader(kit.Read(t, "testdata/version-1.tar.gz")), Options{})
	kit.Must(t, err)
	if got := fmt.Sprintf("%x", b.State.Root()); got != root {
		t.Errorf("its state has the root %s", got)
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
	const want = "7179d27c84fb88d99e2a3cd9eb5cbb70e8cec84dcf09a760a159929fed827650"
	b := everything(t)
	b.fs.Raise(fsop.RulesXattrs + 1)
	b.do(&fsstate.SetXattr{Object: b.root(), Name: "tag", Value: []byte("blue")})
	b.set(b.at("/directory/large"), fsstate.SetAttrs{ACL: aclFor(1)})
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
