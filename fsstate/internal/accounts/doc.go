// Package accounts keeps the sums and limits of directories with a quota, whether exported or not.
// It owns the keys of layout.AccountTag from feature level 9 on.
//
// An account has the number of its directory. Each inode in it has a label that names it, and each
// account names the one above. An inode counts for its whole chain of accounts, so a write walks no
// path. The invariant is that all sums equal what the labels and chains say, after every operation.
//
// The package decides which labels are right, and corrects them in steps when accounts come or go.
// The sums are never reset for that, so no quota pauses. It learns of inodes only through Files, and
// knows no paths. Package inodes tells it of each change, and checks the limits.
//
// Start reading at account.go and label.go, then finder.go and follow.go.
package accounts
