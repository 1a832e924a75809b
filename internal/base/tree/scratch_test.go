package tree

import (
	"bytes"
	"errors"
	"maps"
	"math/rand/v2"
	"testing"
)

// pad is a shelf as a Scratch, which takes changes in any order.
type pad struct{ *shelf }

func (p pad) Put(k, v []byte) error         { clear(p.keys); return p.pairs[0].put(k, v) }
func (p pad) Drop(a, b []byte) error        { return p.pairs[0].drop(a, b) }
func (p pad) PutRecord(k, v []byte) error   { return p.records[0].put(k, v) }
func (p pad) DropRecords(a, b []byte) error { return p.records[0].drop(a, b) }
func (p pad) Commit() error                 { clear(p.keys); return nil }

// onPad returns an empty tree with a Scratch.
func onPad(memory uint64) (*Tree, pad) {
	tr, disk := New(), pad{newShelf()}
	disk.keys = map[*table][]string{}
	c := NewPageCache(disk, Key{Hi: 1<<63 - 1}.last(16), memory)
	c.UseScratch(disk)
	tr.CachePages(c)
	hashTogether(tr)
	return tr, disk
}

func restoreTo(t *testing.T, tr *Tree, state *Snapshot) {
	t.Helper()
	if err := tr.Restore(state.Root(), fetchFrom(tr, state, func(int) int { return 0 }), func(uint64) {}); err != nil {
		t.Fatal(err)
	}
}

// A backup is a Restore, some passes over the keys, and one over the pages.
func TestTheWayOfABackupTakesNoPageIntoMemory(t *testing.T) {
	const pages = 1600
	model, want, _ := pagesOf(pages, pages)
	tr, disk := onPad(128 << 10)
	restoreTo(t, tr, model.Snapshot())
	lo, hi := Key{Hi: 7}, Key{Hi: 8}

	disk.reads = 0
	skipped := 0
	tr.Reader().ScanBut(lo, hi, func(Key, int) bool { skipped++; return true }, nil)
	if skipped != pages || disk.reads > pages/100 {
		t.Errorf("skipping %d of %d pages took %d reads", skipped, pages, disk.reads)
	}

	got := map[Key][]byte{}
	tr.Reader().ScanOnce(lo, hi, func(k Key, val []byte) bool { got[k] = bytes.Clone(val); return true })
	if !equal(got, want) {
		t.Error("the pages differ")
	}
	if kept := tr.pages.resident.len(); kept > 0 {
		t.Errorf("%d pages have come into memory", kept)
	}
}

func TestScanOnceGivesNoWrongPage(t *testing.T) {
	model, _, _ := pagesOf(100, 100)
	tr, disk := onPad(0)
	restoreTo(t, tr, model.Snapshot())
	wrong := Key{Hi: 7, Lo: 70}
	disk.pairs[0][string(wrong.Append(nil))][100] ^= 1
	err := func() (err error) {
		defer CatchLoss(&err)
		tr.Reader().ScanOnce(Key{Hi: 7}, Key{Hi: 8}, func(Key, []byte) bool { return true })
		return nil
	}()
	if lost, ok := errors.AsType[*LostPageError](err); !ok || lost.Key != wrong {
		t.Errorf("got %v, want the loss of page %v", err, wrong)
	}
}

// Later Restores replace what the first one has passed on.
func TestAllScansAgreeAfterEachRestore(t *testing.T) {
	for seed := range uint64(4) {
		rng, model := rand.New(rand.NewPCG(seed, 0)), New()
		tr, _ := onPad(1 << 20)
		for range 3 {
			scramble(rng, model)
			restoreTo(t, tr, model.Snapshot())
			lo, hi := Key{Lo: rng.Uint64N(300)}, Key{Hi: 19, Lo: rng.Uint64N(600)}
			collect := func(scan func(lo, hi Key, yield func(Key, []byte) bool)) table {
				got := table{}
				scan(lo, hi, func(k Key, val []byte) bool { return got.put(k.Append(nil), val) == nil && len(got) < 900 })
				return got
			}
			want := collect(model.Reader().Scan)
			but := collect(func(lo, hi Key, yield func(Key, []byte) bool) {
				tr.Reader().ScanBut(lo, hi, func(Key, int) bool { return false }, yield)
			})
			if once := collect(tr.Reader().ScanOnce); !maps.EqualFunc(once, want, bytes.Equal) || !maps.EqualFunc(but, want, bytes.Equal) {
				t.Fatalf("seed %d: ScanOnce gives %d pairs and ScanBut %d, not those %d of Scan", seed, len(once), len(but), len(want))
			}
		}
	}
}
