package tree

import "crypto/sha256"

// Gap is a range of keys whose pairs a Log has lost.
type Gap struct {
	First, Last Key    // both included
	Bytes       uint64 // of its records
	Page        int    // if not 0, it was one value of this length, probably at First
}

// Salvage gives pair the pairs of a damaged tree, and gap what is lost, all in key order. It follows
// the links of a damaged inner node as long as they lead to leaves with the digests that their
// parents name. That reveals damage but no forgery, unless the pairs have the tree's digest.
func (l *Logged) Salvage(root Ref, pair func(k Key, value []byte, at int64) error, gap func(Gap) error) error {
	s := salvager{l, pair, gap}
	return s.node(root, slot{})
}

type salvager struct {
	*Logged
	pair func(k Key, value []byte, at int64) error
	gap  func(Gap) error
}

func (s salvager) node(r Ref, in slot) error {
	record := make([]byte, r.Len)
	if _, err := s.log.ReadAt(record, r.At); err != nil {
		if unlessDamaged(err) != nil {
			return err
		}
		return s.gap(gapOf(r, in, nil))
	}
	if sha256.Sum256(record) == r.Digest && isLeaf(record, in) {
		return yieldPairs(record, r.At, s.pair)
	}
	b, _, err := parseBranch(record, in)
	if err != nil {
		return s.gap(gapOf(r, in, record))
	}
	for i, kid := range b.kids {
		if kid == (Ref{}) {
			continue
		}
		kid.Size = min(kid.Size, r.Size) // no digest covers it
		if err := s.node(kid, b.own.child(i)); err != nil {
			return err
		}
	}
	return nil
}

// gapOf describes a lost node. record is what stands in its place, or nil.
func gapOf(r Ref, in slot, record []byte) Gap {
	g := Gap{First: in.prefix, Last: in.last(), Bytes: max(r.Size, 1)}
	length := int(r.Len) - 1 - pairHead
	if r.Inner() || length < PageMin || length > ValueMax {
		return g
	}
	g.Page = length
	if record != nil && in.has(ParseKey(record[1:])) {
		g.First = ParseKey(record[1:])
		g.Last = g.First
	}
	return g
}
