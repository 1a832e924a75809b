// Package admin executes the operators' commands that span tables: package member verifies them,
// and inodes, restore and export carry them out. Upkeep continues what they have begun, and follows
// the schedule of snapshots.
//
// It owns no keys, has no state, and does not know the tree.
//
// Start reading at admin.go.
package admin
