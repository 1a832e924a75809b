package admin

import (
	"slices"

	"bfsd/fsstate/fsop"
)

// SubmitProposal executes fsop.SubmitProposal.
func (t *Tables) SubmitProposal(via fsop.FrontEnd, a *fsop.SubmitProposal) *fsop.SubmitProposalResult {
	r, roster := new(fsop.SubmitProposalResult), t.AuditLog.Members
	proposal, steps, err := fsop.DecodeProposal(a.Proposal)
	signers := t.Members.Approvers(a)
	outdated := slices.IndexFunc(steps, t.isOutdated)
	switch {
	case err != nil:
		r.Status = fsop.EINVAL
	case roster.HasExecuted(a.Proposal):
		r.Status = fsop.EEXIST
	case len(signers) == 0:
		r.Status = fsop.EPERM
	case !proposal.IsFresh(t.Files.State.WallTime()):
		r.Status = fsop.ESTALE
	case outdated >= 0:
		r.Status, r.Step = fsop.ENOTSYNC, uint32(outdated)
	case len(signers) < int(roster.Required()):
		r.Status = fsop.EAPPROVAL
	case !a.OnlyCheck:
		t.Members.AsApproved(signers, func() { r = t.executeSteps(via, steps) })
		if r.Status == fsop.OK {
			t.Members.NoteExecuted(a.Proposal)
		}
	}
	return r
}

func (t *Tables) executeSteps(via fsop.FrontEnd, steps []fsop.Step) *fsop.SubmitProposalResult {
	for i, step := range steps {
		if s := t.Execute(via, step.Args).Code(); s != fsop.OK {
			return &fsop.SubmitProposalResult{Head: fsop.Head{Status: fsop.EIO}, Step: uint32(i), Refusal: s}
		}
	}
	return new(fsop.SubmitProposalResult)
}

// isOutdated foresees that a step would fail with ENOTSYNC. So nobody signs in vain, and no step
// before it takes effect.
func (t *Tables) isOutdated(step fsop.Step) bool {
	state, roster := t.Files.State, t.AuditLog.Members
	switch o := step.Command.(type) {
	case *fsop.PolicyCommand:
		return o.Replaces != t.Files.View().Policy().Version
	case *fsop.KeyCommand:
		return o.Replaces != roster.GetKeys().Version
	case *fsop.SettingsCommand:
		return roster.Outdates(o, true)
	case *fsop.QuotaCommand:
		return o.Replaces != state.QuotaVersion()
	case *fsop.DirQuotaCommand:
		return o.Replaces != state.QuotaVersion()
	case *fsop.HeldCommand:
		return o.Replaces != state.QuotaVersion()
	case *fsop.SnapshotSetCommand:
		return o.Replaces != state.SnapshotsVersion()
	case *fsop.SnapshotCommand:
		return o.Replaces != state.SnapshotsVersion()
	case *fsop.AuditLogCommand:
		return o.Replaces != t.AuditLog.Head.Version
	case *fsop.RequireCommand:
		return o.Replaces != roster.GetRequirement().Version
	}
	return false
}
