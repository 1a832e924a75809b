package backup

import (
	"bytes"
	"errors"
	"testing"

	"bfsd/internal/test/tier"
)

func TestTheChainComesBackAndIsSealed(t *testing.T) {
	tier.Slow(t)
	fs := newBuild(t).fs
	if plain := archive(t, fs); bytes.Contains(plain, []byte(chainPath)) {
		t.Error("an archive without a chain has its entry")
	}
	s := fs.Snapshot()
	m := manifestOf(s)
	m.Chain = []byte("first link\nsecond link\n")
	m.Checkpoint = &Checkpoint{Sequence: 64, Root: m.Root, State: s}
	var buf bytes.Buffer
	if err := Write(&buf, m, testCluster, s, nil, func(_, _ []byte) {}); err != nil {
		t.Fatal(err)
	}
	data := buf.Bytes()
	for _, signed := range []bool{false, true} {
		if b, err := Read(bytes.NewReader(data), Options{Signed: signed}); err != nil || !bytes.Equal(b.Manifest.Chain, m.Chain) {
			t.Fatalf("signed %v: %+v, %v", signed, b, err)
		}
	}
	for i := range bytes.Index(data, []byte(statePath)) {
		data[i] ^= 3
		if _, err := Read(bytes.NewReader(data), Options{}); !errors.Is(err, ErrDamaged) {
			t.Errorf("with byte %d wrong: %v", i, err)
		}
		data[i] ^= 3
	}
}
