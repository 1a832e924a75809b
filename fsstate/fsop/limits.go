package fsop

import "bfsd/internal/base/tree"

// Limits are constants, not configuration: replicas with different limits would diverge.
const (
	// NameMax is the longest directory entry name, in bytes (POSIX NAME_MAX on Linux).
	NameMax = 255
	// PathMax is the longest symbolic link target, in bytes: Linux's PATH_MAX without the
	// terminating NUL.
	PathMax = 4095
	// LinkMax is the highest link count of a non-directory (ext4's limit, which Linux tools
	// expect).
	LinkMax = 65000
	// IOMax is the largest Read or Write in one operation, in bytes.
	IOMax = 1 << 20
	// GroupsMax bounds the supplementary groups of a credential (RFC 5531 §8.2, AUTH_SYS:
	// gids<16>).
	GroupsMax = 16
	// LookedUpMax bounds them if the front end has looked them up.
	LookedUpMax = 1024
	// OpMax bounds an encoded operation, in bytes: a Write of IOMax and its envelope.
	OpMax = IOMax + 16<<10
)

// PageSize is the unit of file storage: a page begins at a multiple of it and is at most that long.
const PageSize = tree.ValueMax

const (
	// InoLast is the highest inode number. Handles in snapshots use the bits above.
	InoLast = 1<<InoBits - 1
	// SizeMax is the size of the largest file, in bytes: the largest off_t.
	SizeMax = 1<<63 - 1
)

// LevelNarrowNumbers is the level from which new snapshots, and the directories .snapshot of new
// directories, have inode numbers below 2^53. Caches are not concerned: they know no snapshots.
const LevelNarrowNumbers FeatureLevel = 9

// InoBits is the width of an inode number.
const InoBits = 48

// SignatureMax bounds an operator's signature, in bytes; Ed25519 has 64.
const SignatureMax = 256

// KeptReplyMax is the size in bytes of the largest result that the reply table must keep. Larger
// ones come from reads, which a client can repeat. They count for no limit, so they must not stay:
// each client could add a MiB for each of its slots.
const KeptReplyMax = 8 << 10
