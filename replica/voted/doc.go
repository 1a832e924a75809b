// Package voted knows with which store a replica has last voted. An empty store cannot tell whether
// it has had a predecessor, nor an old one whether it has had a successor. So a replica records its
// store in files outside it before the first vote (record.go). Stores of releases up to 0.7 have no
// record, and are examined instead (examine.go).
//
// A start asks Elsewhere whether an empty store is really new. Undo takes an old store back. The
// package knows nothing of other replicas.
package voted
