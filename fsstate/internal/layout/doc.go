// Package layout is what all tables of the file system share: the plan of keys and their owners,
// the superblock with its clocks and counters, and the list of what an operation has changed.
//
// It owns the superblock's key, and knows no operation and no other record.
//
// Start reading at keys.go, then part.go.
package layout
