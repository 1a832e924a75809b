package accounts

import (
	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
)

// surveyedWaysMax bounds the directories that a page of a survey reads on the ways up.
const surveyedWaysMax = 4096

// Describe returns an account as operators see it, without its path.
func (a *Account) Describe(dir uint64) fsop.DirUse {
	most := a.InForce()
	return fsop.DirUse{
		Ino: dir, MaxBytes: most.Bytes, MaxFiles: most.Files, Bytes: a.Bytes, Files: a.Files,
		Quota: fsop.DirQuota{MaxBytes: a.Own.Bytes, MaxFiles: a.Own.Files, EachBytes: a.Each.Bytes, EachFiles: a.Each.Files},
	}
}

// Page returns the directories with a quota among some accounts from a number on, and the number at
// which the next page begins, or 0.
func (v View) Page(from uint64) (dirs []uint64, next uint64) {
	seen := 0
	for dir, a := range v.From(from) {
		if seen == fsop.DirQuotasListedMax {
			return dirs, dir
		}
		seen++
		if a.HasQuota() {
			dirs = append(dirs, dir)
		}
	}
	return dirs, 0
}

// IsLeaf reports whether a directory is an account without any below it. It does not know of those
// in exports below the directory.
func (f *Finder) IsLeaf(dir uint64) bool {
	return !f.head.Counting() && f.view().Label(dir) == dir && !f.view().Account(dir).Nests
}

// Survey fills a result with those of some directories that have a quota, and lie at or below
// r.Top. It lowers r.Next if it leaves some of them to the next page.
func (f *Finder) Survey(r *fsop.SurveyQuotasResult, dirs []uint64, space Space) {
	below := map[uint64]bool{r.Top: true}
	for i, dir := range dirs {
		if i > 0 && len(below) > surveyedWaysMax {
			r.Next = dir
			return
		}
		if !f.liesBelow(dir, below, r) {
			continue
		}
		if a := f.Account(dir); a.HasQuota() {
			q := a.Quota(dir)
			r.Dirs = append(r.Dirs, fsop.DirAccount{Use: a.Describe(dir), Held: a.Held, Refused: space.Refuses(&q)})
		}
	}
}

// liesBelow reports whether a directory lies at or below r.Top, and then adds its way up to r.Ways.
// below has the answers so far.
func (f *Finder) liesBelow(dir uint64, below map[uint64]bool, r *fsop.SurveyQuotasResult) bool {
	var way []fsop.DirParent
	is, known := below[dir]
	for !known && dir != layout.RootIno && len(way) < depthMax {
		n, exists := f.node(dir)
		if !exists {
			break
		}
		way = append(way, fsop.DirParent{Ino: dir, Parent: n.Parent})
		dir = n.Parent
		is, known = below[dir]
	}
	for _, step := range way {
		below[step.Ino] = is
	}
	if is {
		r.Ways = append(r.Ways, way[:min(len(way), fsop.PathMax/2)]...) // a longer way has no path
	}
	return is
}

// Risks reads all accounts. inodes is how many the file system can have.
func (v View) Risks(space Space, inodes uint64) (r fsop.QuotaRisks) {
	for dir, a := range v.From(0) {
		if !a.HasQuota() {
			continue
		}
		q := a.Quota(dir)
		r.Refused += bit(space.Refuses(&q))
		each := Limits{a.Each.Bytes % fsop.Unlimited, a.Each.Files % fsop.Unlimited}
		ownRisk := dir != layout.RootIno && a.Own.IsSet() && v.admitsAll(a.InForce(), a.Above, inodes)
		r.Unbounded += bit(ownRisk || v.admitsAll(each, dir, inodes))
		r.Unguarded += bit(q.BytesMax > 0)
	}
	return r
}

// admitsAll reports whether a limit of bytes lets a directory take so many inodes, and no quota from
// an account upwards prevents that.
func (v View) admitsAll(most Limits, account, inodes uint64) bool {
	if most.Bytes == 0 || fsop.BoundsFiles(most.Bytes, most.Files, inodes) {
		return false
	}
	for _, a := range v.Chain(account) {
		if outer := a.InForce(); fsop.BoundsFiles(outer.Bytes, outer.Files, inodes) {
			return false
		}
	}
	return true
}
