package backup

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"

	"bfsd/fsstate"
	"bfsd/internal/base/tree"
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
func (a *writer) undo(to *Checkpoint, taken int64) {
	pairs := func(yield func(key, value []byte) error) error { return to.State.Diff(a.state, yield) }
	a.pairsHeader(metaEntry(undoPath, taken, sha256.Size), pairs)
	sum := sha256.New()
	var pair []byte
	a.fail(pairs(func(key, value []byte) error {
		length := uint16(len(value))
		if value == nil {
			length = removed
		}
		pair = append(binary.BigEndian.AppendUint16(append(pair[:0], key...), length), value...)
		sum.Write(pair)
		a.write(pair)
		return a.err
	}))
	a.write(sum.Sum(nil))
	a.pad()
}

// undo reads the way back to a backup's checkpoint, and takes it if the options say so.
func (a *reader) undo(b *Backup) {
	if !a.o.Signed {
		a.undoPairs(func(_, _ []byte) {})
		return
	}
	newest := a.fs.Snapshot()
	t := newest.Tree().Fork()
	newest.Release()
	a.undoPairs(func(key, value []byte) {
		if value == nil {
			t.Delete(tree.ParseKey(key))
		} else if a.keep(key, value); a.err == nil {
			t.PutStored(tree.ParseKey(key), value)
		}
	})
	if a.err != nil {
		return
	}
	a.refuse(a.fs.Become(t.Snapshot()))
	c := b.Manifest.Checkpoint
	b.Manifest = Manifest{Sequence: c.Sequence, Root: c.Root, Certificate: c.Certificate, Taken: b.Manifest.Taken, Chain: b.Manifest.Chain}
	b.Undone = true
	a.check(&b.Manifest)
}

// undoPairs calls yield for each pair of the entry, in key order. A nil value removes its key.
func (a *reader) undoPairs(yield func(key, value []byte)) {
	h := a.header()
	a.expectMeta(h, undoPath)
	var buf [pairHead + tree.ValueMax]byte
	var last []byte
	sum, start := sha256.New(), a.read
	for a.read-start+sha256.Size < h.size {
		a.full(buf[:pairHead])
		key, length := buf[:tree.KeyLen], binary.BigEndian.Uint16(buf[tree.KeyLen:])
		if length > tree.ValueMax && length != removed || bytes.Compare(last, key) >= 0 {
			a.fail(damaged("%s has a malformed pair", undoPath))
			return
		}
		last = append(last[:0], key...)
		var value []byte
		if length != removed {
			value = buf[pairHead : pairHead+length]
		}
		if a.full(value); a.err != nil {
			return
		}
		sum.Write(buf[:pairHead+len(value)])
		yield(key, value)
	}
	digest := a.full(buf[:sha256.Size])
	if a.read-start != h.size || !bytes.Equal(digest, sum.Sum(nil)) {
		a.fail(damaged("%s does not match its digest", undoPath))
	}
	a.padding()
}
