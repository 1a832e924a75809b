package store

import (
	"bytes"
	"errors"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// A build that does not support its group's level must refuse the store and leave it unchanged.
func TestAStoreNeedsTheLevelOfItsGroup(t *testing.T) {
	fs := vfs.NewMem()
	s := open(t, fs, Disk)
	appendRecords(t, s, 1, 2)
	if err := flush(s); err != nil {
		t.Fatal(err)
	}
	for _, level := range []uint32{0, 3, 2} { // the requirement never decreases
		if err := s.Require(level); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	for supported, good := range map[uint32]bool{0: true, 1: false, 2: false, 3: true, 4: true} {
		s, err := Open(Options{Dir: "store", Durability: Disk, FS: fs, FeatureLevel: supported})
		if (err == nil) != good || err != nil && (!errors.Is(err, ErrLevel) || !strings.Contains(err.Error(), "version 3")) {
			t.Errorf("opened with support up to version %d: %v", supported, err)
		}
		if err != nil {
			continue
		}
		if got := records(t, s); s.Required() != 3 || len(got) != 2 {
			t.Errorf("it needs version %d and holds %q", s.Required(), got)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
}

// Commit ee8dc4c accepts only this exact value, so it still opens stores of groups at level 1 and refuses all
// others.
func TestTheFormatThatEarlierBuildsAccept(t *testing.T) {
	s := open(t, vfs.NewMem(), Disk)
	defer s.Close()
	read := func() []byte {
		value, closer, err := s.db.Get([]byte{prefixFormat})
		if err != nil {
			t.Fatal(err)
		}
		defer closer.Close()
		return bytes.Clone(value)
	}
	if got := read(); !bytes.Equal(got, []byte{2}) {
		t.Errorf("a new store has format %x", got)
	}
	if err := s.Require(2); err != nil {
		t.Fatal(err)
	}
	if got := read(); bytes.Equal(got, []byte{2}) {
		t.Error("a store that needs a later level looks like one that does not")
	}
	for _, wrong := range [][]byte{nil, {1}, {2, 0}, {2, 0, 0, 0, 3, 0}} {
		if _, ok := readFormat(wrong); ok {
			t.Errorf("%x was read", wrong)
		}
	}
}
