package fsop

// RulesHistory is the version from which the state has a history of changes, and lists its locks.
const RulesHistory Rules = 6

// RulesLastingHistory is the version from which neither many growing files nor a wrong clock erase
// the history, and a file's last record of a source names its last writer there.
const RulesLastingHistory Rules = 7

// The limits of the history. It lies in the replicas' memory.
const (
	HistoryBytesMin    = 64 << 10
	HistoryBytesMax    = 1 << 30
	HistoryDaysDefault = 30
	HistoryDaysMax     = 3650
)

// HistoryBytesFor returns the default size of the history in a file system of a size.
func HistoryBytesFor(size uint64) uint64 { return min(64<<20, max(size/64, HistoryBytesMin)) }

// HistorySettings say what the history keeps.
type HistorySettings struct {
	On    bool
	Bytes uint64 // 0: HistoryBytesFor
	Days  uint32
}

// Valid reports whether settings are within the limits.
func (s HistorySettings) Valid() bool {
	sized := s.Bytes == 0 || (HistoryBytesMin <= s.Bytes && s.Bytes <= HistoryBytesMax)
	return sized && 0 < s.Days && s.Days <= HistoryDaysMax
}

// SetHistory changes the settings. It fails with EPERM, ENOTSYNC or EINVAL, as SetSnapshots does.
type SetHistory struct {
	Order     []byte // an encoded HistoryOrder
	Signature []byte // of an operator, on HistoryOrderDomain and then Order
}

// HistoryOrder is what an operator signs.
type HistoryOrder struct {
	Replaces uint64 // HistoryHead.Version
	Settings HistorySettings
}

// HistoryOrderDomain precedes the order in the signed message.
const HistoryOrderDomain = "bfsd/history/1 "

// SetHistoryResult answers SetHistory.
type SetHistoryResult struct{ Head }

// HistoryHead is what the history knows beside its records. No bound drops it.
type HistoryHead struct {
	Version  uint64 // the number of commands
	Settings HistorySettings
	By       string // the operator of the last command
	At       Time
	Began    Time   // when a command last turned recording on, or an imported state ends
	Expired  Time   // of the newest record that has expired
	Lost     uint64 // the number of the last change of an inode's names that has no record
	Moved    uint64 // likewise for the moves of directories
}

// Source is who has made changes: a FrontEnd, or one of the constants.
type Source uint64

// The sources that are no front ends.
const (
	SourceCommands Source = 1<<32 + iota
	SourceRestores
)

// HistorySource describes the records of a source.
type HistorySource struct {
	ID           Source
	Name         string // of a member, even after its removal
	Removed      bool
	Dropped      uint64 // records that have gone for lack of space
	DroppedUntil Time
}

// GetHistory reads all but the records. It is for operators and backups.
type GetHistory struct{}

// GetHistoryResult answers GetHistory.
type GetHistoryResult struct {
	Head
	History    HistoryHead
	Newest     uint64 // the number of the last change
	Used, Size uint64 // bytes
	Sources    []HistorySource
}

// WholeSince returns the time after which no source lacks a record, if recording is on; 0 if none
// lacks any.
func (r *GetHistoryResult) WholeSince() Time {
	since := max(r.History.Began, r.History.Expired)
	for _, s := range r.Sources {
		since = max(since, s.DroppedUntil)
	}
	return since
}

// ReadHistory reads a bounded part of the records with numbers up to Newest, in the chunks that
// reach beyond After. New changes do not alter the answer, so busy replicas agree on it. It is for
// operators and backups.
type ReadHistory struct {
	After, Newest uint64
	Source        Source // with Chunk: zero, or as in the last result
	Chunk         uint64
}

// ReadHistoryResult answers ReadHistory.
type ReadHistoryResult struct {
	Head
	Chunks []HistoryChunk // by source, then the oldest first
	More   bool
	Source Source
	Chunk  uint64
}

// HistoryChunk is encoded records of one source, the newest first.
type HistoryChunk struct {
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
func (*SetHistory) Kind() Kind { return KindSetHistory }

// Kind implements Args.
func (*GetHistory) Kind() Kind { return KindGetHistory }

// Kind implements Args.
func (*ReadHistory) Kind() Kind { return KindReadHistory }

// Kind implements Args.
func (*ListMany) Kind() Kind { return KindListMany }
