// Package dump handles a whole state outside a running replica: it copies one into a backup
// (create.go), checks a backup and makes a cluster of it (restore.go), and checks the store of a
// stopped replica (stopped.go). States may be larger than memory (pages.go). The package decides
// whose signatures prove a state; internal/admin/backup has the archive's format. It prints nothing, but
// its errors name the flags of the commands.
package dump
