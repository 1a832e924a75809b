package sim

import (
	"bfsd/internal/tree"
	"bfsd/replica"
	"bfsd/replica/transfer"
	"bfsd/replica/wire"
)

// In a replica with a store, the large values of the key-value store leave memory as pages of files do. Replies stay.

// CachePages implements replica.CachedService.
func (s *kvService) CachePages(stored replica.PageStore, bytes uint64) {
	s.tree.CachePages(tree.NewPageCache(kvPages{stored}, tree.Key{Hi: replyTag - 1, Lo: ^uint64(0)}, bytes))
}

// kvPages adapts a replica's store to the tree's types.
type kvPages struct{ of replica.PageStore }

// Pairs implements tree.PageStore.
func (p kvPages) Pairs(version uint64, from, to tree.Key, yield func(k tree.Key, value []byte) bool) (older uint64, err error) {
	return p.of.Pairs(version, from.Append(nil), to.Append(nil), func(key, value []byte) bool { return yield(tree.ParseKey(key), value) })
}

// Mend implements tree.PageStore.
func (p kvPages) Mend(k tree.Key, leaf tree.Digest, why error) (encoding []byte, again bool) {
	return p.of.Mend(k.Append(nil), leaf, why)
}

// valueKeys returns the range of the value that an operation names.
func valueKeys(op []byte) (lo, hi tree.Key) {
	_, key, _ := parseKV(op)
	return tree.Key{Hi: valuePlace(key)}, tree.Key{Hi: valuePlace(key), Lo: ^uint64(0)}
}

// Away implements replica.CachedService.
func (s *kvService) Away(op []byte, _ bool) bool {
	return !s.tree.Reader().AllPages() && s.tree.Reader().Away(valueKeys(op))
}

// Fetch implements replica.CachedService.
func (*kvService) Fetch(state replica.Snapshot, op []byte) {
	lo, hi := valueKeys(op)
	_ = state.(kvSnapshot).tree.Reader().Rescue(lo, hi, func(tree.Key, []byte) bool { return true }) // the operation will find out
}

// Stored implements replica.CachedService.
func (*kvService) Stored(state replica.Snapshot) { state.(kvSnapshot).tree.Stored() }

// Summaries implements replica.CachedService.
func (*kvService) Summaries(state, since replica.Snapshot, emit func(key, summary []byte) error) error {
	before, _ := since.(kvSnapshot)
	return state.(kvSnapshot).tree.Summaries(before.tree, encodingKeys(emit))
}

// RestoreSince implements replica.CachedService.
func (s *kvService) RestoreSince(since replica.Snapshot, root wire.Digest, fetch transfer.Fetch, kept func(uint64), each func(key, value []byte) error) error {
	defer s.reload()
	before, _ := since.(kvSnapshot)
	return s.tree.RestoreSince(before.tree, root, checked(fetch), kept, encodingKeys(each))
}

// KeyAt implements replica.CachedService.
func (*kvService) KeyAt(state replica.Snapshot, bytes uint64) []byte {
	return state.(kvSnapshot).tree.KeyAt(bytes).Append(nil)
}

// Path implements replica.CachedService.
func (*kvService) Path(state replica.Snapshot, key []byte) (path []wire.Digest) {
	for _, d := range state.(kvSnapshot).tree.Path(tree.ParseKey(key)) {
		path = append(path, d)
	}
	return path
}

// Between implements replica.CachedService.
func (*kvService) Between(state replica.Snapshot, from, to []byte, emit func(key, value []byte) error) error {
	return state.(kvSnapshot).tree.Between(from, to, emit)
}
