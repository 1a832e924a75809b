package store

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/sstable/block"

	"bfsd/internal/test/crashdisk"
)

// Only a start reads summaries, and it cannot do without them. So the scrub must find a damaged one, before all replicas have one.
func TestTheScrubReadsSummaries(t *testing.T) {
	const pages = 3000
	fs := crashdisk.New()
	s := mustOpen(t, Options{Dir: "store", Durability: Disk, FS: fs, Damaged: func(error) {}, blockSize: 1 << 10})
	defer s.Close()
	s.spillAt = 1
	each := func(emit func(key, value []byte) error) error {
		random := rand.NewChaCha8([32]byte{})
		for i := range pages {
			b := make([]byte, 34)
			_, _ = random.Read(b)
			if err := emit(fmt.Appendf(nil, "%06d", i), b); err != nil {
				return err
			}
		}
		return nil
	}
	summaries := func(_ bool, emit func(key, value []byte) error) error { return each(emit) }
	if err := errors.Join(s.Checkpoint(Meta{Seq: 1}, true, each, summaries), s.Serve(), s.db.Flush()); err != nil {
		t.Fatal(err)
	}
	spoil(t, fs, s, func(l *sstable.Layout) block.Handle {
		if len(l.Data) < 100 {
			return block.Handle{}
		}
		return l.Data[len(l.Data)-10].Handle
	})
	scrubbed := s.Scrub(nil, 1<<30)
	if started := s.EachSummary(func(_, _ []byte) error { return nil }); started != nil && scrubbed == nil {
		t.Errorf("a scrub of everything finds no damage, but a start does: %v", started)
	}
}
