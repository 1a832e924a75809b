// Package posix decides what an operation on files does, by POSIX and RFC 1813, and has an
// inodes.Table do it. Arguments have passed fsop.CheckOp, and credentials are squashed. A function
// checks everything before its first change, so a refusal has no effect.
//
// It owns no keys and has no state. It knows neither the tree nor exports, locks or how snapshots
// are kept.
//
// Start reading at create.go.
package posix
