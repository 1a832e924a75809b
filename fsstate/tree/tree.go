// Package tree is a canonical copy-on-write Merkle tree over keys of fixed length.
//
// Deprecated: the tree is a detail of package fsstate. These names remain for programs that were written for release 0.2.
package tree

import "bfsd/internal/core/tree"

// The sizes in bytes of the largest value, of a key, and of what precedes a page in the encoding of its leaf.
const (
	ValueMax = tree.ValueMax
	KeyLen   = tree.KeyLen
	PageHead = tree.PageHead
)

type (
	// Digest is the SHA-256 of a node's encoding.
	Digest = tree.Digest
	// Key orders the values.
	Key = tree.Key
	// Node is an encoded node with its digest.
	Node = tree.Node
	// Reader reads a tree or a snapshot.
	Reader = tree.Reader
	// Snapshot is a frozen tree.
	Snapshot = tree.Snapshot
	// Tree maps keys to values.
	Tree = tree.Tree
)

// New returns an empty tree.
func New() *Tree { return tree.New() }

// ParseKey decodes the result of Key.Append.
func ParseKey(b []byte) Key { return tree.ParseKey(b) }

// AppendPageHead appends what precedes a page in the encoding of its leaf.
func AppendPageHead(b []byte, k Key) []byte { return tree.AppendPageHead(b, k) }
