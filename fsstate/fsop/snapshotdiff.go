package fsop

// DiffSnapshots reads a bounded part of what has changed between two snapshots, by inode number. It
// looks only at the inodes that have a version in between, or are new. It is for operators and
// backups, who find the paths with ListNames.
type DiffSnapshots struct {
	From   string
	To     string // a later one; "": the live files
	Cursor Cursor // the zero value, or the last result's
}

// Cursor is where an operation that reads in parts goes on.
type Cursor struct {
	Ino, Layer, Slot uint64
}

// DiffSnapshotsResult answers DiffSnapshots: ENOENT if a snapshot does not exist, EINVAL if To is
// older than From.
type DiffSnapshotsResult struct {
	Head
	Names  []ChangedName
	Files  []ChangedFile
	Cursor Cursor
	Done   bool
}

// ChangedName is a name that leads to another inode than before. The zero FileRef stands for none.
type ChangedName struct {
	Dir           uint64
	Name          string
	Before, After FileRef
}

// ChangedFile is an inode that exists on both sides, with other contents or attributes. A
// directory's entries and times do not count.
type ChangedFile struct {
	File     FileRef
	Contents bool // or else only the owner, group, mode, mtime or extended attributes
}

// FileRef is an inode's number, type and directory.
type FileRef struct {
	Ino    uint64
	Type   FileType
	Parent uint64 // the directory of its only name; 0 if it has several
}

// ListNames reads a bounded part of a directory's entries, or of the directories in which a
// hard-linked file has names. It is for operators and backups.
type ListNames struct {
	Snapshot string // "": the live files
	Ino      uint64
	Slot     uint64 // 0, or the last result's; NoNames: only Parent is wanted
}

// NoNames is the ListNames.Slot after all names.
const NoNames = 1<<63 - 1

// OwnAttr is the ListNames.Slot that asks for Parent, and for one entry with the inode's Mtime
// and Ctime. Before LevelOwnAttr it is answered like NoNames.
const OwnAttr = NoNames + 1

// LevelOwnAttr is the level from which ListNames knows OwnAttr. With it, a follower of the audit
// log sees the changes that share an earlier record. Caches are not concerned: they do not answer it.
const LevelOwnAttr FeatureLevel = 9

// ListNamesResult answers ListNames: ENOENT if the snapshot does not exist, ESTALE if the inode
// does not.
type ListNamesResult struct {
	Head
	Parent uint64
	Names  []DirEntry // with Ino; of a directory also with Name
	Slot   uint64     // NoNames: there are no more
}

// Kind implements Args.
func (*DiffSnapshots) Kind() Kind { return KindDiffSnapshots }

// Kind implements Args.
func (*ListNames) Kind() Kind { return KindListNames }

// WeighSnapshots reads a bounded part of what deleting snapshots would free. It is for operators.
type WeighSnapshots struct {
	Cursor Cursor // the zero value, or the last result's
}

// WeighSnapshotsResult answers WeighSnapshots. The parts add up only if they have the same Names.
type WeighSnapshotsResult struct {
	Head
	Names   []string // of the snapshots, the oldest first
	Weights []Weight
	Cursor  Cursor
	Done    bool
}

// Weight is bytes that become free when all snapshots from First to Last are deleted, by their
// indexes. It is negative for bytes that two other weights both count.
type Weight struct {
	First, Last uint32
	Bytes       int64
}

// Kind implements Args.
func (*WeighSnapshots) Kind() Kind { return KindWeighSnapshots }
