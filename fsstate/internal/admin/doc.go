// Package admin executes the operators' commands that span tables: package member verifies them,
// and inodes and export carry them out.
//
// It owns no keys, has no state, and does not know the tree.
//
// Start reading at admin.go.
package admin
