package store

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/replica/wire"
)

// forgetting is the machine's disk, but it keeps no blocks.
type forgetting struct{ vfs.FS }

func (f forgetting) OpenReadWrite(name string, category vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	file, err := f.FS.OpenReadWrite(name, category, opts...)
	if err != nil || f.PathBase(name) != blocksName {
		return file, err
	}
	return unwritten{file}, nil
}

type unwritten struct{ vfs.File }

func (unwritten) WriteAt(b []byte, _ int64) (int, error) { return len(b), nil }

// putPages stores a checkpoint that changes so many pages from one on.
func putPages(t *testing.T, s *Store, seq wire.Seq, first, count uint32) {
	t.Helper()
	page := make([]byte, blockSize)
	kit.Must(t, s.Update(Update{Meta: &Meta{Seq: seq}}, func(w *Writer) (err error) {
		for n := first; n < first+count && err == nil; n++ {
			err = w.Put(numbered(n), page)
		}
		return err
	}))
}

func tidyAll(t *testing.T, s *Store) (steps int) {
	t.Helper()
	for more := true; more; steps++ {
		var err error
		more, err = s.Tidy()
		kit.Must(t, err)
	}
	return steps
}

func TestTheBlocksOfALargeFileAreFreedInSteps(t *testing.T) {
	tier.Long(t)
	const pages, again = 3*tidyStep + 100, 50
	for _, restart := range []bool{false, true} {
		o := Options{Dir: t.TempDir(), Durability: Disk, FS: forgetting{vfs.Default}}
		s := withBlocks(t, o)
		putPages(t, s, 1, 0, pages+1)
		kit.Must(t, s.Update(Update{Meta: &Meta{Seq: 2}}, func(w *Writer) error { return w.Drop(numbered(0), numbered(pages-1)) }))
		if freed := pages + 1 - blocksNamed(s); freed > tidyStep {
			t.Errorf("the checkpoint itself has freed %d blocks", freed)
		}
		putPages(t, s, 3, pages-again, again) // the file grows again
		if restart {
			kit.Must(t, s.Close())
			s = withBlocks(t, o)
		}
		if steps := tidyAll(t, s); blocksNamed(s) != again+1 || !restart && steps < 3 {
			t.Errorf("restart %t: after %d steps, %d pages have %d blocks", restart, steps, again+1, blocksNamed(s))
		}
		kit.Must(t, s.Close())
		if s = withBlocks(t, o); s.untidy.unknown || blocksNamed(s) != again+1 {
			t.Errorf("restart %t: the next start finds %d blocks, or searches again", restart, blocksNamed(s))
		}
		kit.Must(t, s.Close())
	}
}

// A full file system is on a disk of the advised size. Users replace the files, or write them three times again, while a backup holds on to
// the first state.
func TestTheStoreStaysWithinTheAdvisedDisk(t *testing.T) {
	tier.Long(t)
	const piece = 128 << 20 / blockSize
	size := tier.Stretch[uint64](keptLeast+piece*blockSize, 2<<30)
	pages, advised := uint32(size/blockSize), size/7*8+3<<29
	for _, remove := range []bool{true, false} {
		s := withBlocks(t, Options{Dir: t.TempDir(), Durability: Disk})
		var seq, leased wire.Seq
		var most uint64
		after := func() {
			most = max(most, s.Usage().Bytes)
			tidyAll(t, s)
			kit.Must(t, s.DropVersions(func(of wire.Seq) bool { return of == seq-1 || of == leased }))
			if s.KeepsTooMuch() {
				leased = 0
				kit.Must(t, s.DropVersions(func(of wire.Seq) bool { return of == seq-1 }))
			}
			if s.KeepsTooMuch() {
				kit.Must(t, s.DropVersions(noVersion))
			}
			tidyAll(t, s)
		}
		write := func(first uint32) {
			for n := first; n < first+pages; n += piece {
				seq++
				putPages(t, s, seq, n, piece)
				after()
			}
		}
		write(0)
		if leased = seq; remove {
			seq++
			kit.Must(t, s.Update(Update{Meta: &Meta{Seq: seq}}, func(w *Writer) error { return w.Drop(numbered(0), numbered(pages-1)) }))
			if after(); s.Usage().Bytes > 512<<20 {
				t.Errorf("the store takes %d MiB after the removal of all files", s.Usage().Bytes>>20)
			}
			write(pages)
		}
		for i := 0; i < 3 && !remove; i++ {
			write(0)
		}
		end := s.Usage().Bytes
		if t.Logf("removal %t: at most %d MiB, in the end %d", remove, most>>20, end>>20); most > advised || end > size/100*115+512<<20 {
			t.Errorf("that is too much for %d MiB of files, on a disk of %d", size>>20, advised>>20)
		}
		kit.Must(t, s.Close())
	}
}

func TestScatteredFreeBlocksGoBackToTheHostInSteps(t *testing.T) {
	const blocks = 4 * spareBlocks
	var s space
	var stored bitmap
	for _, block := range s.allocate(&s.writing, blocks) {
		stored.set(block, block%8 == 0 && block < blocks/2, nil)
	}
	left := uint64(blocks)
	for more := true; more; {
		s.commit(stored)
		var list []extent
		list, more = s.surplus()
		before := left
		for _, e := range list {
			for block := e.first; block < e.first+e.count; block, left = block+1, left-1 {
				if stored.has(block) {
					t.Fatalf("block %d is in use", block)
				}
			}
		}
		if len(list) > holesMost+32 || before-left > tidyStep+64 {
			t.Fatalf("one step makes %d holes of %d blocks", len(list), before-left)
		}
	}
	if left > stored.count()+spareBlocks {
		t.Errorf("%d blocks stay for %d pages", left, stored.count())
	}
}

// Earlier releases have their pages in the database. They must leave it when users replace them, or an upgrade would need twice the disk.
func TestOverwrittenPagesLeaveTheDisk(t *testing.T) {
	tier.Long(t)
	const piece = 1 << 14
	pages := tier.Stretch[uint32](keptLeast/blockSize+piece, 1<<18)
	for _, how := range tier.Stretch([]string{"in order", "removed"}, []string{"in order", "scattered", "removed"}) {
		s, err := Open(Options{Dir: t.TempDir(), Durability: Disk, FeatureLevel: 1})
		kit.Must(t, err)
		s.KeepVersions()
		noise, seq := noisePages(rand.NewChaCha8([32]byte{}), 256), wire.Seq(0) // too much for compression
		update := func(fill func(*Writer) error) {
			seq++
			kit.Must(t, s.Update(Update{Meta: &Meta{Seq: seq}}, fill), s.DropVersions(func(of wire.Seq) bool { return of == seq-1 }))
			tidyAll(t, s)
		}
		write := func(stride uint32) {
			for round := range pages / piece {
				update(func(w *Writer) (err error) {
					for i := uint32(0); i < piece && err == nil; i++ {
						err = w.Put(numbered(round/stride*stride*piece+round%stride+i*stride), noise[i%256*blockSize:][:blockSize])
					}
					return err
				})
			}
		}
		write(1)
		kit.Must(t, s.Serve(), s.Require(1))
		switch how {
		case "removed":
			update(func(w *Writer) error { return w.Drop(numbered(0), numbered(pages-1)) })
			if !s.KeepsTooMuch() {
				t.Errorf("a version that keeps %d MiB of tables is within the budget", pages>>8)
			}
		case "scattered":
			write(pages / piece)
		default:
			write(1)
		}
		update(func(*Writer) error { return nil })
		inDatabase := func() uint64 { return (s.Usage().Bytes - s.blocks.bytes()) >> 20 }
		for end := time.Now().Add(2 * time.Minute); inDatabase() > 384 && time.Now().Before(end); { // compactions run in the background
			<-time.After(50 * time.Millisecond)
		}
		if t.Logf("%s: the database keeps %d MiB of %d", how, inDatabase(), pages>>8); inDatabase() > 384 {
			t.Fail()
		}
		kit.Must(t, s.Close())
	}
}
