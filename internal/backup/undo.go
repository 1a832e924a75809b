package backup

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"

	"bfsd/fsstate"
	"bfsd/internal/tree"
)

// Checkpoint is the last signed state before an unsigned one. Signatures prove only a whole state,
// so the archive has the pairs that lead back to it.
type Checkpoint struct {
	Sequence    uint64
	Root        [32]byte
	Certificate [][]byte
	State       *fsstate.Snapshot // for Write: an earlier snapshot of the same FS
}

// removed stands in place of a value's length for a key that the checkpoint lacks.
const removed = 0xffff

// undo writes the pairs in which a checkpoint differs from the state, and their digest.
func (a *writer) undo(to *Checkpoint, taken int64) error {
	pairs := func(yield func(key, value []byte) error) error { return to.State.Diff(a.state, yield) }
	if err := a.pairsHeader(metaEntry(undoPath, taken, sha256.Size), pairs); err != nil {
		return err
	}
	sum := sha256.New()
	var pair []byte
	if err := pairs(func(key, value []byte) error {
		length := uint16(len(value))
		if value == nil {
			length = removed
		}
		pair = append(binary.BigEndian.AppendUint16(append(pair[:0], key...), length), value...)
		sum.Write(pair)
		return a.write(pair)
	}); err != nil {
		return err
	}
	if err := a.write(sum.Sum(nil)); err != nil {
		return err
	}
	return a.pad()
}

// undo reads the way back to a backup's checkpoint, and takes it if the options say so.
func (a *reader) undo(b *Backup, taken int64) error {
	if !a.o.Signed {
		return a.undoPairs(taken, func(_, _ []byte) error { return nil })
	}
	newest := a.fs.Snapshot()
	t := newest.Tree().Fork()
	newest.Release()
	if err := a.undoPairs(taken, func(key, value []byte) error {
		if value == nil {
			t.Delete(tree.ParseKey(key))
			return nil
		}
		if err := a.keep(key, value); err != nil {
			return err
		}
		t.PutStored(tree.ParseKey(key), value)
		return nil
	}); err != nil {
		return err
	}
	if err := a.fs.Become(t.Snapshot()); err != nil {
		return fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	c := b.Manifest.Checkpoint
	b.Manifest = Manifest{Sequence: c.Sequence, Root: c.Root, Certificate: c.Certificate, Taken: b.Manifest.Taken, Chain: b.Manifest.Chain}
	b.Undone = true
	return a.check(&b.Manifest)
}

// undoPairs calls yield for each pair of the entry, in key order. A nil value removes its key.
func (a *reader) undoPairs(taken int64, yield func(key, value []byte) error) error {
	h, err := a.header()
	if err != nil {
		return err
	}
	if err := h.is(metaEntry(undoPath, taken, h.size)); err != nil {
		return err
	}
	var buf [pairHead + tree.ValueMax]byte
	var last []byte
	sum, start := sha256.New(), a.read
	for a.read-start+sha256.Size < h.size {
		if err := a.full(buf[:pairHead]); err != nil {
			return err
		}
		key, length := buf[:tree.KeyLen], binary.BigEndian.Uint16(buf[tree.KeyLen:])
		if length > tree.ValueMax && length != removed || bytes.Compare(last, key) >= 0 {
			return damaged("%s has a malformed pair", undoPath)
		}
		last = append(last[:0], key...)
		var value []byte
		if length != removed {
			value = buf[pairHead : pairHead+length]
		}
		if err := a.full(value); err != nil {
			return err
		}
		sum.Write(buf[:pairHead+len(value)])
		if err := yield(key, value); err != nil {
			return err
		}
	}
	digest, err := a.bytes(sha256.Size)
	if err != nil {
		return err
	}
	if a.read-start != h.size || !bytes.Equal(digest, sum.Sum(nil)) {
		return damaged("%s does not match its digest", undoPath)
	}
	return a.padding()
}
