package tree

import (
	"bytes"
	"crypto/sha256"
	"slices"
	"testing"
)

// hashTogether gives a tree a function for several pages, and returns how many each call has got.
func hashTogether(tr *Tree) *[]int {
	calls := new([]int)
	tr.pages.HashPagesWith(func(heads, pages []byte) (digests []Digest) {
		for page := range slices.Chunk(pages, ValueMax) {
			digests = append(digests, sha256.Sum256(slices.Concat(heads[:PageHead], page)))
			heads = heads[PageHead:]
		}
		*calls = append(*calls, len(digests))
		return digests
	})
	return calls
}

func TestScatteredNewPagesAreHashedTogether(t *testing.T) {
	tr, _, _ := pagesOf(0, 0)
	calls := hashTogether(tr)
	alone := New()
	for i := range uint64(40) {
		page := bytes.Repeat([]byte{byte(i)}, ValueMax)
		for _, each := range []*Tree{tr, alone} {
			each.Put(Key{Hi: 7, Lo: 100 * i}, page)
			each.Put(Key{Hi: 7, Lo: 100*i + 1}, page[:ValueMax-1])
			each.Put(Key{Hi: 7, Lo: 100*i + 2}, page[:10])
		}
	}
	if tr.Snapshot().Root() != alone.Root() {
		t.Error("the root differs from that of pages hashed one by one")
	}
	tr.Snapshot().Root()
	if want := []int{16, 16, 8}; !slices.Equal(*calls, want) {
		t.Errorf("hashed %v pages at a time, want %v", *calls, want)
	}
}

func TestLoadedPagesAreCheckedTogether(t *testing.T) {
	tr, want, stored := pagesOf(100, 0)
	calls := hashTogether(tr)
	stored.store(tr.Snapshot(), want)
	tr.pages.Resize(1 << 20)
	*calls = nil
	if !equal(contents(tr.Reader()), want) {
		t.Error("the pages differ")
	}
	if want := []int{16, 16, 16, 16, 16, 16, 4}; !slices.Equal(*calls, want) {
		t.Errorf("hashed %v pages at a time, want %v", *calls, want)
	}
}

func TestAWrongPageAmongOthersIsNotLoaded(t *testing.T) {
	for _, wrong := range []uint64{0, 5, batchPages - 1, batchPages, 39} {
		for _, length := range []int{ValueMax, ValueMax - 1} {
			tr, want, stored := pagesOf(40, 0)
			hashTogether(tr)
			stored.store(tr.Snapshot(), want)
			tr.pages.Resize(1 << 20)
			k := Key{Hi: 7, Lo: wrong}
			stored.states[0][k] = bytes.Repeat([]byte{0xff}, length)
			stored.elsewhere = map[Key][]byte{k: want[k]}
			if !equal(contents(tr.Reader()), want) {
				t.Errorf("with %d wrong bytes for page %d, the pages differ", length, wrong)
			}
		}
	}
}
