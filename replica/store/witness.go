package store

import (
	"encoding/binary"
	"errors"
	"io"
	"os"
	"slices"

	"github.com/cockroachdb/pebble/v2"
)

// Pebble may drop votes together with replaced pages (see replace). A file lists their keys
// meanwhile, so that the next start makes the comparison if a crash has prevented it. It has the
// checkpoint's number (8 bytes), each key after its length (1), and a checksum (4).

const (
	witnessName = "replacing"
	witnessMax  = 256 << 20
)

var errDropped = errors.New("a read has failed while pages were replaced, and the database has dropped records of the log")

// keysBeforePages returns the keys of the votes, and those that stand alone among them. Only a
// checkpoint deletes any.
func (s *Store) keysBeforePages() (keys []string, err error) {
	err = readThrough(s.db, pebble.KeyRange{Start: []byte{prefixEnd}, End: []byte{prefixState}}, func(key, _ []byte) bool {
		keys = append(keys, string(key))
		return true
	})
	return keys, err
}

// writeWitness lists the keys that must outlive a replacement, after which the checkpoint is seq.
func (s *Store) writeWitness(seq uint64) error {
	keys, err := s.keysBeforePages()
	if err == nil { // a key that a power cut may take must not be listed
		err = errors.Join(s.change(func(*pebble.Batch) error { return nil }), s.harden())
	}
	if err != nil {
		return err
	}
	b := binary.BigEndian.AppendUint64(nil, seq)
	for _, key := range keys {
		b = append(append(b, byte(len(key))), key...)
	}
	err = writeFile(s.fs, s.fs.PathJoin(s.dir, witnessName), binary.BigEndian.AppendUint32(b, sumOf(b)))
	return errors.Join(err, syncDir(s.fs, s.dir))
}

// checkWitness returns errDropped if the database lacks a listed key. Otherwise it removes the list.
func (s *Store) checkWitness() error {
	path := s.fs.PathJoin(s.dir, witnessName)
	f, err := s.fs.Open(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	b, err1 := io.ReadAll(io.LimitReader(f, witnessMax))
	has, err2 := s.keysBeforePages()
	meta, _, err3 := s.Meta()
	if err := errors.Join(err1, err2, err3, f.Close()); err != nil {
		return err
	}
	// Nothing was replaced after a torn list. An earlier release ignores it, and makes checkpoints.
	if end := len(b) - 4; end >= 8 && sumOf(b[:end]) == binary.BigEndian.Uint32(b[end:]) && uint64(meta.Seq) <= binary.BigEndian.Uint64(b) {
		for b = b[8:end]; len(b) > 0 && len(b) > int(b[0]); b = b[1+int(b[0]):] {
			if _, kept := slices.BinarySearch(has, string(b[1:][:b[0]])); !kept {
				return errDropped
			}
		}
	}
	if s.faults.readOnly {
		return nil
	}
	return errors.Join(s.fs.Remove(path), syncDir(s.fs, s.dir))
}
