package layout

// Caches of snapshots depend on objects that are no inodes (fsstate/sight.go). No description of a
// change has them. Their numbers are from lease.Derived on, so replicas recall them also from the
// front end that has changed them.
const derived = 3 << 62

// GuardObject stands for what a live inode adds to today's permission: its existence, rights and directory.
func GuardObject(ino uint64) uint64 { return derived | ino }

// SnapshotObject stands for the existence of the snapshot with a layer.
func SnapshotObject(layer uint64) uint64 { return derived | 1<<61 | layer }
