package fsstate

import (
	"encoding/binary"
	"errors"
	"testing"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
)

// At level 1 the superblock must have the bytes that commit ee8dc4c gives it, or roots would differ between releases
// in one group.
func TestLevel1LeavesNoTrace(t *testing.T) {
	s := layout.Super{Last: 1, NextIno: 2, Seed: fsop.Seed{3}, FeatureLevel: fsop.LevelFirst}
	b := s.Encode()
	if len(b) != 120 || binary.BigEndian.Uint64(b) != 0x6266736400000002 || b[88] != 3 {
		t.Errorf("the superblock is %d bytes: %x", len(b), b)
	}
	var back layout.Super
	if err := back.Decode(b); err != nil || back != s {
		t.Errorf("decoded: %+v, %v", back, err)
	}
}

func TestLaterLevelsAreInTheSuperblock(t *testing.T) {
	later := layout.Super{Last: 1, NextIno: 2, Seed: fsop.Seed{3}, FeatureLevel: fsop.LevelNewest + 1}
	b := later.Encode()
	var old *fsop.LevelError
	if err := new(layout.Super).Decode(b); !errors.As(err, &old) || old.FeatureLevel != fsop.LevelNewest+1 {
		t.Errorf("a state with an unsupported level: %v", err)
	}
	if err := new(layout.Super).Decode(append(b, 1, 2, 3)); !errors.As(err, &old) {
		t.Errorf("one with a longer record: %v", err)
	}
	for _, wrong := range [][]byte{b[:layout.SuperLen+3], binary.BigEndian.AppendUint32(b[:layout.SuperLen:layout.SuperLen], 0), binary.BigEndian.AppendUint32(b[:layout.SuperLen:layout.SuperLen], 1)} {
		if err := new(layout.Super).Decode(wrong); !errors.Is(err, layout.ErrSuper) {
			t.Errorf("%x: %v", wrong, err)
		}
	}
	fs := New(Config{})
	before := fs.Snapshot()
	err := fs.Load(func(yield func(key, value []byte) bool) { yield(make([]byte, 16), b) })
	if !errors.As(err, &old) || fs.Snapshot().Root() != before.Root() {
		t.Errorf("loading a state with an unsupported level: %v", err)
	}
}

func TestTheLevelIsNeverLowered(t *testing.T) {
	fs := New(Config{FeatureLevel: fsop.LevelNewest})
	fs.Raise(fsop.LevelFirst)
	fs.Raise(0)
	if fs.FeatureLevel() != fsop.LevelNewest || fs.Snapshot().FeatureLevel() != fsop.LevelNewest {
		t.Errorf("the level is %d", fs.FeatureLevel())
	}
}
