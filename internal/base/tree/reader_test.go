package tree

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestHasAndFromEndAgreeWithKeys(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		key := rapid.Custom(func(t *rapid.T) Key {
			return Key{rapid.Uint64Range(0, 2).Draw(t, "hi"), rapid.Uint64Range(0, 300).Draw(t, "lo")}
		})
		tree := New()
		for _, k := range rapid.SliceOfN(key, 0, 200).Draw(t, "keys") {
			tree.Put(k, make([]byte, rapid.SampledFrom([]int{1, 200, ValueMax}).Draw(t, "size")))
		}
		lo, hi, more := key.Draw(t, "lo"), key.Draw(t, "hi"), rapid.IntRange(0, 40).Draw(t, "more")
		var keys []Key
		tree.Reader().Keys(lo, hi, func(k Key) bool {
			keys = append(keys, k)
			return true
		})
		slices.Reverse(keys)
		if k, ok := tree.Reader().FromEnd(lo, hi, more); ok != (more < len(keys)) || ok && k != keys[more] {
			t.Fatalf("%v, %t of %v", k, ok, keys)
		}
		if _, ok := tree.Get(lo); ok != tree.Reader().Has(lo) {
			t.Fatalf("Get finds it: %t", ok)
		}
	})
}
