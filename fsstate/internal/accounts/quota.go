package accounts

import (
	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
)

// Quota is the use and the limits of an export or another directory.
type Quota struct {
	layout.Ownership
	Dir  uint64
	Open uint64 // the bytes of its removed files that are in use
	Held uint64 // the bytes that only snapshots keep of its files
}

// Quota returns the account's figures.
func (a *Account) Quota(dir uint64) Quota {
	most := a.InForce()
	return Quota{layout.Ownership{Bytes: a.Bytes, Files: a.Files, BytesMax: most.Bytes, FilesMax: most.Files}, dir, a.Open, a.Held}
}

// AppendQuotas appends those of an account's chain, the innermost first.
func (f *Finder) AppendQuotas(list []Quota, account uint64) []Quota {
	for account != 0 && len(list) < ChainMax {
		a := f.Account(account)
		list = append(list, a.Quota(account))
		account = a.Above
	}
	return list
}

// AppendQuotasOfFile appends those that a live file is counted for.
func (f *Finder) AppendQuotasOfFile(list []Quota, ino uint64) []Quota {
	label := f.view().Label(ino)
	if f.files.Level() >= fsop.LevelHeld {
		return f.AppendQuotas(list, label)
	}
	for dir, a := range f.view().Chain(label) { // with the terms that the count may still have to change
		list = append(list, a.Quota(dir))
	}
	return list
}

// Space is how full the file system is. Its last part is only for directories that fit their
// innermost limit of bytes together with what snapshots keep of them. An outer limit would refuse
// all volumes below it for the rewrites of one.
type Space struct {
	Available uint64
	Spared    uint64 // the size of that last part; 0 if snapshots count for no quota
}

// AvailableTo returns how many bytes the file system has for a file below some quotas, the innermost
// first. A small file may use half of the last part, so that an editor can still save beside a large
// file that is being rewritten.
func (s Space) AvailableTo(list []Quota, small bool) uint64 {
	if small {
		s.Spared /= 2
	}
	for i := range list {
		if list[i].BytesMax > 0 {
			return s.availableIn(&list[i])
		}
	}
	return s.Available
}

func (s Space) availableIn(q *Quota) uint64 {
	if q.Held == 0 {
		return s.Available
	}
	share := q.BytesMax - min(q.BytesMax, q.Bytes+q.Held)
	return min(s.Available, max(share, s.Available-min(s.Available, s.Spared)))
}

// Refuses reports whether a large write to a directory fails because of what snapshots keep of it.
// For a small quota, a write of a tenth of it is large.
func (s Space) Refuses(q *Quota) bool {
	left, large := s.availableIn(q), min(fsop.IOMax, max(fsop.PageSize, q.BytesMax/10))
	return q.BytesMax > 0 && left < large && left < s.Available
}
