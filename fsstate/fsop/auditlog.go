package fsop

// LevelAuditLog is the level from which the state has an audit log, and lists its locks.
const LevelAuditLog FeatureLevel = 6

// LevelLastingAuditLog is the level from which neither many growing files nor a wrong clock erase
// the audit log, and a file's last record of a source names its last writer there.
const LevelLastingAuditLog FeatureLevel = 7

// The limits of the audit log. It lies in the replicas' memory.
const (
	AuditLogBytesMin    = 64 << 10
	AuditLogBytesMax    = 1 << 30
	AuditLogDaysDefault = 30
	AuditLogDaysMax     = 3650
)

// AuditLogBytesFor returns the default size of the audit log in a file system of a size.
func AuditLogBytesFor(size uint64) uint64 { return min(64<<20, max(size/64, AuditLogBytesMin)) }

// AuditLogSettings say what the audit log keeps.
type AuditLogSettings struct {
	On    bool
	Bytes uint64 // 0: AuditLogBytesFor
	Days  uint32
}

// Valid reports whether settings are within the limits.
func (s AuditLogSettings) Valid() bool {
	sized := s.Bytes == 0 || (AuditLogBytesMin <= s.Bytes && s.Bytes <= AuditLogBytesMax)
	return sized && 0 < s.Days && s.Days <= AuditLogDaysMax
}

// SetAuditLog changes the settings. It fails with EPERM, ENOTSYNC or EINVAL, as SetSnapshots does.
type SetAuditLog struct {
	Command   []byte // an encoded AuditLogCommand
	Signature []byte // of an operator, on AuditLogCommandDomain and then Command
}

// AuditLogCommand is what an operator signs.
type AuditLogCommand struct {
	Replaces uint64 // AuditLogHead.Version
	Settings AuditLogSettings
}

// AuditLogCommandDomain precedes the command in the signed message.
const AuditLogCommandDomain = "bfsd/history/1 "

// SetAuditLogResult answers SetAuditLog.
type SetAuditLogResult struct{ Head }

// AuditLogHead is what the audit log knows beside its records. No bound drops it.
type AuditLogHead struct {
	Version  uint64 // the number of commands
	Settings AuditLogSettings
	By       string // the operator of the last command
	At       Time
	Began    Time   // when a command last turned recording on, or a state ends that was restored without records
	Expired  Time   // of the newest record that has expired
	Lost     uint64 // the number of the last change of an inode's names that has no record
	Moved    uint64 // likewise for the moves of directories
}

// Source is who has made changes: a FrontEnd, one of the constants, or a former one (rebuild.go).
type Source uint64

// The sources that are no front ends.
const (
	SourceCommands Source = 1<<32 + iota
	SourceRestores
)

// AuditLogSource describes the records of a source.
type AuditLogSource struct {
	ID           Source
	Name         string // of a member, even after its removal
	Removed      bool
	Dropped      uint64 // records that have gone for lack of space
	DroppedUntil Time
}

// GetAuditLog reads all but the records. It is for operators and backups.
type GetAuditLog struct{}

// GetAuditLogResult answers GetAuditLog.
type GetAuditLogResult struct {
	Head
	AuditLog   AuditLogHead
	Newest     uint64 // the number of the last change
	Used, Size uint64 // bytes
	Sources    []AuditLogSource
}

// WholeSince returns the time after which no source lacks a record, if recording is on; 0 if none
// lacks any.
func (r *GetAuditLogResult) WholeSince() Time {
	since := max(r.AuditLog.Began, r.AuditLog.Expired)
	for _, s := range r.Sources {
		since = max(since, s.DroppedUntil)
	}
	return since
}

// ReadAuditLog reads a bounded part of the records with numbers up to Newest, in the chunks that
// reach beyond After. New changes do not alter the answer, so busy replicas agree on it. It is for
// operators and backups.
type ReadAuditLog struct {
	After, Newest uint64
	Source        Source // with Chunk: zero, or as in the last result
	Chunk         uint64
}

// ReadAuditLogResult answers ReadAuditLog.
type ReadAuditLogResult struct {
	Head
	Chunks []AuditLogChunk // by source, then the oldest first
	More   bool
	Source Source
	Chunk  uint64
}

// AuditLogChunk is encoded records of one source, the newest first.
type AuditLogChunk struct {
	Source  Source
	Records string
}

// ListManyMax bounds ListMany.Lists.
const ListManyMax = 32

// ListMany is several ListNames of live files. It is for operators and backups.
type ListMany struct{ Lists []Cursor }

// ListManyResult answers at least the first of a ListMany.
type ListManyResult struct {
	Head
	Lists []ListNamesResult
}

// Kind implements Args.
func (*SetAuditLog) Kind() Kind { return KindSetAuditLog }

// Kind implements Args.
func (*GetAuditLog) Kind() Kind { return KindGetAuditLog }

// Kind implements Args.
func (*ReadAuditLog) Kind() Kind { return KindReadAuditLog }

// Kind implements Args.
func (*ListMany) Kind() Kind { return KindListMany }
