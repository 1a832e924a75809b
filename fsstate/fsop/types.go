package fsop

import (
	"math"
	"slices"
)

// Time is nanoseconds since 1970-01-01T00:00:00Z. It only ever comes from an operation: the agreed
// time of its batch, or a time a client set.
type Time int64

// Handle identifies an inode for ever. Inode numbers are never reused; Gen makes handles impossible
// to guess.
type Handle struct {
	Ino uint64
	Gen uint64
}

// FrontEnd identifies the front end that vouches for an operation's credential and machine, by the
// number of the principal whose key authenticated it. A replica's own front end has the replica's
// number; gateways, which users run on their own machines, are numbered from FirstGateway on.
type FrontEnd uint32

const (
	// FirstGateway is the lowest number of a gateway.
	FirstGateway FrontEnd = 100
	// LocalFrontEnd is the front end of a server that is not replicated.
	LocalFrontEnd FrontEnd = 1<<32 - 1
	// NoFrontEnd matches no front end: an export for it alone is closed to everybody.
	NoFrontEnd FrontEnd = 1<<32 - 2
)

// FileType is the kind of an inode.
type FileType uint8

// The file types, in RFC 1813's ftype3 order (§2.6).
const (
	TypeNone FileType = iota
	TypeRegular
	TypeDirectory
	TypeBlock
	TypeChar
	TypeSymlink
	TypeSocket
	TypeFIFO
)

// IsSpecial reports whether files of a type connect processes with others or with devices, and so
// have no contents here.
func IsSpecial(t FileType) bool {
	return t == TypeBlock || t == TypeChar || t == TypeSocket || t == TypeFIFO
}

// Attr is an inode's attributes.
type Attr struct {
	Type  FileType
	Mode  uint32 // permission bits with set-id and sticky: 07777 at most
	Nlink uint32
	UID   uint32
	GID   uint32
	Size  uint64 // bytes
	Used  uint64 // bytes of storage; holes are free
	Major uint32 // device numbers, for TypeBlock and TypeChar
	Minor uint32
	Ino   uint64
	Gen   uint64
	Atime Time
	Mtime Time
	Ctime Time
}

// PreAttr is RFC 1813 §2.6's wcc_attr: it shows whether a cache was current before the operation.
type PreAttr struct {
	Size  uint64
	Mtime Time
	Ctime Time
}

// Wcc is an object's attributes before and after an operation, taken atomically with it. Either may
// be nil when the object could not be reached.
type Wcc struct {
	Before *PreAttr
	After  *Attr
}

// TimeHow says where a time to be set comes from (RFC 1813 §2.6, time_how).
type TimeHow uint8

// The sources of a time.
const (
	TimeKeep   TimeHow = iota // leave it as it is
	TimeServer                // the batch's agreed time
	TimeClient                // the time given
)

// SetTime is one settable timestamp.
type SetTime struct {
	How  TimeHow
	Time Time // with TimeClient
}

// SetAttrs is a set of attribute changes; a nil pointer and TimeKeep leave the attribute alone.
type SetAttrs struct {
	Mode  *uint32
	UID   *uint32
	GID   *uint32
	Size  *uint64
	Atime SetTime
	Mtime SetTime

	// These need LevelACL, and are encoded apart (codec_rights.go).
	Umask      uint32 `codec:"-"` // limits the mode of a new file, unless a default list does
	ACL        *ACL   `codec:"-"` // also sets the permission bits of the mode; "" removes the list
	DefaultACL *ACL   `codec:"-"`
}

// Cred is the identity an operation runs under.
type Cred struct {
	UID  uint32
	GID  uint32
	GIDs []uint32 // supplementary groups, 16 at most unless LookedUp

	// LookedUp says that GIDs are the front end's word, which needs LevelACL. Claimed then has the
	// groups of the call, which only serve to recognize its retransmission.
	LookedUp bool     `codec:"-"`
	Claimed  []uint32 `codec:"-"`
}

// IsRoot reports whether a credential is the superuser's.
func IsRoot(c *Cred) bool { return c.UID == 0 }

// InGroup reports whether a credential has a group, as its main one or a supplementary one.
func InGroup(c *Cred, gid uint32) bool { return c.GID == gid || slices.Contains(c.GIDs, gid) }

const (
	// Second is the length of a second.
	Second = Time(1e9)

	// AgreedMax lies in the year 2116. It keeps sums of times from overflowing.
	AgreedMax = Time(math.MaxInt64 / 2)
)

// InSnapshot reports whether a handle names an object in a snapshot, or a directory .snapshot.
func (h Handle) InSnapshot() bool { return h.Ino > InoLast }

// Seed is what generations and hash salts are derived from. Config's seed is public, as part of
// cluster.toml.
type Seed [32]byte
