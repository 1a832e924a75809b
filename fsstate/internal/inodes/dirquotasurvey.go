package inodes

import (
	"slices"
	"strings"

	"bfsd/fsstate/fsop"
)

// SurveyQuotas answers fsop.SurveyQuotas.
func (v View) SurveyQuotas(a *fsop.SurveyQuotas) *fsop.SurveyQuotasResult {
	s := v.State
	r := &fsop.SurveyQuotasResult{Version: s.quotas.version, Last: s.NextIno - 1, HeldCounts: s.heldRule == heldCounts}
	r.Counted = v.accountsCounted(r.Last)
	top, status := v.liveDirectoryAt(a.Path)
	r.Status, r.Top = status, top.Ino
	if status != fsop.OK || !s.Accounts.On {
		return r
	}
	f, dirs := v.Accounts(), []uint64{top.Ino}
	prefix := strings.TrimSuffix(a.Path, "/") + "/"
	hasExports := slices.ContainsFunc(v.Policy().Exports, func(e fsop.Export) bool { return strings.HasPrefix(e.Path, prefix) })
	if !a.Alone && top.Nlink > 2 && (hasExports || !f.IsLeaf(top.Ino)) {
		dirs, r.Next = v.accounts().Page(a.From)
		v.Each(len(dirs), func(i int) { v.Inode(dirs[i], new(Inode)) })
	}
	f.Survey(r, dirs, s.Space())
	return r
}

// FindQuota answers fsop.FindQuota.
func (v View) FindQuota(a *fsop.FindQuota) *fsop.FindQuotaResult {
	var dir Inode
	r := &fsop.FindQuotaResult{Head: fsop.Head{Status: v.LoadDir(a.Dir, &dir)}}
	if f := v.Accounts(); r.Status == fsop.OK && v.State.Accounts.On {
		r.Top = f.OfDirectory(dir.Ino)
	}
	return r
}

// QuotaRisks reads all accounts.
func (v View) QuotaRisks() fsop.QuotaRisks {
	if !v.State.Accounts.On {
		return fsop.QuotaRisks{}
	}
	r := v.accounts().Risks(v.State.Space(), v.State.InodesMax)
	if v.State.heldRule != heldUndecided || v.State.FeatureLevel < fsop.LevelHeld {
		r.Unguarded = 0
	}
	return r
}
