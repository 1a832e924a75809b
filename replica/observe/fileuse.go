package observe

import (
	"cmp"
	"fmt"
	"slices"

	"bfsd/internal/base/quorum"
	"bfsd/internal/base/terminal"
)

// FileUse is how full the replicated file system is.
type FileUse struct {
	Bytes    uint64 `json:"bytes"` // including SnapshotBytes
	BytesMax uint64 `json:"bytes_max"`
	Files    uint64 `json:"files"` // including directories and links
	FilesMax uint64 `json:"files_max"`

	// BytesUsable is Bytes of a full file system: less than BytesMax by the reserve for removing
	// files, and at most DiskRoom. 0: not told.
	BytesUsable uint64 `json:"bytes_usable,omitempty"`

	NearlyFullDirs uint64 `json:"nearly_full_dirs,omitempty"` // directories that have used 90 % of a quota or more
	RefusedDirs    uint64 `json:"refused_dirs,omitempty"`     // that cannot grow because of what snapshots hold of them
	UnboundedDirs  uint64 `json:"unbounded_dirs,omitempty"`   // whose limits of bytes let one directory take all inodes
	UnguardedDirs  uint64 `json:"unguarded_dirs,omitempty"`   // whose snapshots count for no quota, because the cluster is older than that rule

	WriteOnceDirs          uint64 `json:"write_once_dirs,omitempty"`           // exports with seal_after and keep
	UnlimitedWriteOnceDirs uint64 `json:"unlimited_write_once_dirs,omitempty"` // those without a quota of bytes

	ComputableHandles bool `json:"computable_handles,omitempty"` // files whose handles have no secret await bfsd handles renew

	RequiredOperators uint64 `json:"required_operators,omitempty"` // that must sign a command; 0 while one suffices

	DiskRoom  uint64   `json:"disk_room,omitempty"`  // bytes that the replicas' disks have room for; 0: no limit
	FullDisks []uint32 `json:"full_disks,omitempty"` // the replicas whose disks set DiskRoom

	SnapshotBytes uint64     `json:"snapshot_bytes,omitempty"` // that only snapshots hold
	Snapshots     []Snapshot `json:"snapshots,omitempty"`      // the oldest first
	Surplus       *Surplus   `json:"surplus,omitempty"`        // nil unless the bytes are nearly used up, and the replica has weighed its snapshots

	// FullInSeconds is the time within which snapshots will fill the file system if files keep
	// changing as they do; 0 if that is not in sight.
	FullInSeconds uint64 `json:"full_in_seconds,omitempty"`
}

// Surplus is the fewest snapshots whose deletion ends the warning of Full, or else comes near that. It has none if none help.
type Surplus struct {
	Snapshots []string `json:"snapshots"`
	Bytes     uint64   `json:"bytes"` // that their deletion frees
}

// Snapshot is one of the users' snapshots.
type Snapshot struct {
	Name      string `json:"name"`
	TakenMs   int64  `json:"taken_ms"`
	Bytes     uint64 `json:"bytes"` // that it holds and no newer one needs
	Scheduled bool   `json:"scheduled"`
}

// Excess returns how many bytes must be freed to end the warning of Full, and of how many that the files may take.
func (u *FileUse) Excess() (bytes, limit uint64) {
	if percent(u.Bytes, u.limit()) < nearlyFull {
		return 0, u.limit()
	}
	return u.Bytes - min(u.Bytes, u.limit()/100*nearlyFull) + 1, u.limit()
}

// limit returns how many bytes the files may take.
func (u *FileUse) limit() uint64 {
	if u.DiskRoom > 0 {
		return min(u.DiskRoom, u.BytesMax)
	}
	return u.BytesMax
}

func (u *FileUse) String() string {
	text := fmt.Sprintf("%s, %s of %s files and directories", u.space(), terminal.Grouped(u.Files), terminal.Grouped(u.FilesMax))
	if len(u.Snapshots) > 0 {
		text += fmt.Sprintf("; %s of that in %s", terminal.Size(u.SnapshotBytes), terminal.Count(len(u.Snapshots), "snapshot"))
	}
	return text
}

// space describes the bytes in use. They can exceed the limit: truncated files may regrow beyond it,
// and the disks may lower it.
func (u *FileUse) space() string {
	usable := cmp.Or(u.BytesUsable, u.limit())
	if u.Bytes >= usable {
		return terminal.Size(u.Bytes) + " used, no space left"
	}
	share := 100 * float64(u.Bytes) / float64(usable)
	return fmt.Sprintf("%s of %s used (%.0f %%)", terminal.Size(u.Bytes), terminal.Size(usable), share)
}

func percent(part, whole uint64) int { return int(100 * float64(part) / float64(max(1, whole))) }

// nearlyFull is the percentage from which operators are warned.
const nearlyFull = 90

// Full reports that space or file numbers are running out.
func (u *FileUse) Full() bool {
	return percent(u.Bytes, u.limit()) >= nearlyFull || percent(u.Files, u.FilesMax) >= nearlyFull
}

// largestWrite is the most bytes that one call writes. It fails as a whole if they do not fit.
const largestWrite = 1 << 20

// Exhausted reports that writes or new files fail already.
func (u *FileUse) Exhausted() bool {
	usable := cmp.Or(u.BytesUsable, u.limit())
	free := usable - min(u.Bytes, usable)
	noInodes := u.FilesMax > 0 && u.Files >= u.FilesMax
	return noInodes || (free < largestWrite && percent(u.Bytes, u.limit()) >= nearlyFull)
}

// Warning says that space or file numbers are running out, or soon will; "" if not.
func (u *FileUse) Warning() string {
	switch {
	case u.Exhausted():
		return "the file system is full"
	case u.Full():
		return "the file system is nearly full"
	case u.FullInSeconds > 0:
		const hour = 3600
		hours := 1 + (u.FullInSeconds-1)/hour
		return "at the present rate of changes, snapshots will fill the file system in about " + terminal.Count(hours, "hour")
	}
	return ""
}

// MedianUse returns the median by bytes of what several replicas report, of which f may be faulty; nil for none.
func MedianUse(said []*FileUse, f int) *FileUse {
	if len(said) == 0 {
		return nil
	}
	said = slices.SortedFunc(slices.Values(said), func(a, b *FileUse) int { return cmp.Compare(a.Bytes, b.Bytes) })
	median := *said[len(said)/2]
	median.Snapshots, median.Surplus = agreedSnapshots(said, f), agreedSurplus(said, f)
	median.NearlyFullDirs = agreedCount(said, f, func(u *FileUse) uint64 { return u.NearlyFullDirs })
	median.RefusedDirs = agreedCount(said, f, func(u *FileUse) uint64 { return u.RefusedDirs })
	median.UnboundedDirs = agreedCount(said, f, func(u *FileUse) uint64 { return u.UnboundedDirs })
	median.UnguardedDirs = agreedCount(said, f, func(u *FileUse) uint64 { return u.UnguardedDirs })
	median.WriteOnceDirs = agreedCount(said, f, func(u *FileUse) uint64 { return u.WriteOnceDirs })
	median.UnlimitedWriteOnceDirs = agreedCount(said, f, func(u *FileUse) uint64 { return u.UnlimitedWriteOnceDirs })
	// Negation makes the earliest time the highest number, and leaves 0 the lowest.
	median.FullInSeconds = -agreedCount(said, f, func(u *FileUse) uint64 { return -u.FullInSeconds })
	median.RequiredOperators = agreedCount(said, f, func(u *FileUse) uint64 { return u.RequiredOperators })
	median.ComputableHandles = agreedFlag(said, f, func(u *FileUse) bool { return u.ComputableHandles })
	return &median
}

// agreedCount returns the highest number that more than f reports reach. The median by bytes may be
// a faulty replica's report.
func agreedCount(said []*FileUse, f int, count func(*FileUse) uint64) uint64 {
	var counts []uint64
	for _, use := range said {
		counts = append(counts, count(use))
	}
	return quorum.Reached(counts, f)
}

// agreedFlag reports whether more than f reports have a flag set.
func agreedFlag(said []*FileUse, f int, flag func(*FileUse) bool) bool {
	votes := 0
	for _, u := range said {
		if flag(u) {
			votes++
		}
	}
	return votes > f
}

// agreedSurplus returns the surplus in which more than f reports name the same snapshots, with the median of their bytes; nil if there is none.
func agreedSurplus(said []*FileUse, f int) *Surplus {
	for _, u := range said {
		var alike []*Surplus
		for _, o := range said {
			if u.Surplus != nil && o.Surplus != nil && slices.Equal(u.Surplus.Snapshots, o.Surplus.Snapshots) {
				alike = append(alike, o.Surplus)
			}
		}
		if len(alike) > f {
			slices.SortFunc(alike, func(a, b *Surplus) int { return cmp.Compare(a.Bytes, b.Bytes) })
			return alike[len(alike)/2]
		}
	}
	return nil
}

// agreedSnapshots returns the list of snapshots in which more than f reports have the same names; nil if there is none. A faulty replica
// could otherwise have an operator delete more than is needed. The sizes are medians.
func agreedSnapshots(said []*FileUse, f int) []Snapshot {
	for _, u := range said {
		alike := slices.DeleteFunc(slices.Clone(said), func(o *FileUse) bool {
			return !slices.EqualFunc(u.Snapshots, o.Snapshots, func(a, b Snapshot) bool { return a.Name == b.Name && a.TakenMs == b.TakenMs })
		})
		if len(alike) <= f {
			continue
		}
		list := slices.Clone(u.Snapshots)
		for i := range list {
			slices.SortFunc(alike, func(a, b *FileUse) int { return cmp.Compare(a.Snapshots[i].Bytes, b.Snapshots[i].Bytes) })
			list[i] = alike[len(alike)/2].Snapshots[i]
		}
		return list
	}
	return nil
}
