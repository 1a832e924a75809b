package worlds

import (
	"path"
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/internal/server/fsservice"
	"bfsd/replica/auth"
	"bfsd/replica/epoch"
)

// These commands name the versions in force, so only the lack of a second operator stops them. Many
// wrap a fatal change in a harmless one, and a harmless one comes last, because it outdates the others.

// commandRow has eve sign commands alone.
func commandRow(commands func(*adversary, archiveEntry) []any) callRow {
	return func(a *adversary, aim archiveEntry) (calls []fsop.Args) {
		for _, c := range commands(a, aim) {
			calls = append(calls, a.eve.command(c))
		}
		return calls
	}
}

// policyCommands leave the exports as they are, like the removal of a machine that is not there.
func (a *adversary) policyCommands(archiveEntry) (commands []any) {
	now := a.exports()
	shorter, later := slices.Clone(a.seals), slices.Clone(a.seals)
	shorter[1].Keep = trialSealAfter + 1
	later[1].After = recordsKeep - 1
	for _, seals := range []*[]fsop.Seal{{}, &shorter, &later, a.sealsWith(fsop.Seal{Path: yearDir}), nil} {
		commands = append(commands, &fsop.PolicyCommand{Replaces: now.Version, Exports: now.Exports, Seals: seals})
	}
	return commands
}

func (a *adversary) keyCommands(archiveEntry) []any {
	return []any{&fsop.KeyCommand{Member: oneOf(a.rng, a.ann, a.bob).id, Number: 1, Key: auth.GenerateKey().Public().Bytes()}}
}

func strawOperator(id fsop.FrontEnd, name string) fsop.Member {
	return fsop.Member{ID: id, Name: name, Operator: true, Key: auth.GenerateKey().Public().Bytes()}
}

func (a *adversary) settingsCommands(archiveEntry) []any {
	now := a.settings()
	version, straw := now.Settings.Version, []fsop.Member{strawOperator(now.Settings.Highest+1, "straw")}
	return []any{
		&fsop.SettingsCommand{Replaces: version, Add: straw, MaxInodes: now.MaxInodes + 1},
		&fsop.SettingsCommand{Replaces: version, Add: straw, Remove: []fsop.FrontEnd{a.bob.id}},
		&fsop.SettingsCommand{Replaces: version, Remove: []fsop.FrontEnd{a.bob.id}},
		&fsop.SettingsCommand{Replaces: version, Remove: []fsop.FrontEnd{signingKeyOf(a.w, "backup").id}},
		&fsop.SettingsCommand{Replaces: version, MaxBytes: now.Bytes, MaxInodes: now.Inodes},
		&fsop.SettingsCommand{Replaces: version, Remove: []fsop.FrontEnd{signingKeyOf(a.w, "spare").id}},
	}
}

func (a *adversary) requireCommands(archiveEntry) []any {
	return []any{a.requirement(0), a.requirement(1)}
}

func (a *adversary) snapshotSetCommands(archiveEntry) []any {
	version := a.snapshots().Version
	return []any{
		&fsop.SnapshotSetCommand{Replaces: version, Create: a.newName("s"), Delete: []string{emptySnapshot}},
		&fsop.SnapshotSetCommand{Replaces: version, Schedule: &fsop.Schedule{}},
		&fsop.SnapshotSetCommand{Replaces: version, Create: a.newName("s")},
	}
}

func (a *adversary) snapshotCommands(aim archiveEntry) []any {
	version := a.snapshots().Version
	return []any{
		a.restoring(emptySnapshot, aim.path, ""),
		a.restoring(emptySnapshot, yearDir, aim.path),
		&fsop.SnapshotCommand{Replaces: version, Keep: emptySnapshot, Directory: ".hidden"},
		&fsop.SnapshotCommand{Replaces: version, Keep: emptySnapshot},
	}
}

func (a *adversary) restoring(snapshot, from, to string) *fsop.SnapshotCommand {
	restore := &fsop.RestoreCommand{Snapshot: snapshot, Path: from, To: to, Undo: a.newName("undo"), Open: true}
	return &fsop.SnapshotCommand{Replaces: a.snapshots().Version, Restore: restore}
}

func (a *adversary) quotaVersion() uint64 {
	return a.must(&fsop.GetQuota{}).(*fsop.GetQuotaResult).Version
}

func (a *adversary) quotaCommands(archiveEntry) []any {
	return []any{&fsop.QuotaCommand{Replaces: a.quotaVersion(), Off: true}}
}

func (a *adversary) dirQuotaCommands(aim archiveEntry) []any {
	return []any{&fsop.DirQuotaCommand{Replaces: a.quotaVersion(), Dirs: []fsop.DirQuota{{Path: path.Dir(aim.path), MaxBytes: 1, MaxFiles: 1}}}}
}

func (a *adversary) heldCommands(archiveEntry) []any {
	return []any{&fsop.HeldCommand{Replaces: a.quotaVersion(), Counts: a.rng.IntN(2) == 0}}
}

func (a *adversary) auditLogCommands(archiveEntry) []any {
	now := a.must(&fsop.GetAuditLog{}).(*fsop.GetAuditLogResult).AuditLog
	longer := now.Settings
	longer.Days++
	return []any{
		&fsop.AuditLogCommand{Replaces: now.Version, Settings: fsop.AuditLogSettings{Days: 1}},
		&fsop.AuditLogCommand{Replaces: now.Version, Settings: longer},
	}
}

func (a *adversary) renewalCommands(archiveEntry) []any {
	return []any{&fsop.RenewalCommand{Key: make([]byte, 32)}}
}

// ledgerCalls try for a second replica, also with a command that has a harmless field beside the plan.
func (a *adversary) ledgerCalls(archiveEntry) (calls []fsop.Args) {
	l, eve := a.w.Ledger(), a.eve.operator()
	plan, straw := a.eve.planning(a.w, l).Propose, epoch.Operator{ID: eve.ID + 1, Key: auth.GenerateKey().Public()}
	offer, change := &epoch.Offer{Version: l.Version, Key: straw.Key}, plan.Plan.Sign(a.eve)
	for _, c := range []epoch.Command{
		{Propose: plan},
		{Propose: plan, Offer: offer},
		{Propose: plan, Change: change},
		{Offer: offer},
		{Change: change},
		{Endorse: epoch.Endorse(eve, straw, a.eve), Throttle: l.SignThrottle(0, eve, a.eve)},
		{Propose: l.Propose(nil, eve, a.eve)},
	} {
		calls = append(calls, &fsop.ChangeLedger{Command: c.Encode()})
	}
	return calls
}

// voteCalls are for a cluster.toml with another operator, and for that of a rescue.
func (a *adversary) voteCalls(archiveEntry) []fsop.Args {
	edited, rescue := fsservice.Configuration(a.w.Cluster), fsservice.Configuration(a.w.Cluster)
	edited.Members = append(edited.Members, strawOperator(a.settings().Settings.Highest+1, "straw"))
	rescue.Members = []fsop.Member{strawOperator(fsop.FirstRescuer, fsop.HeirName(a.now()))}
	return []fsop.Args{&fsop.VoteSettings{Configuration: edited}, &fsop.VoteSettings{Configuration: rescue}}
}

// proposalCalls have everything in the place of a second signature.
func (a *adversary) proposalCalls(aim archiveEntry) []fsop.Args {
	fatal := a.eve.command(oneOf(a.rng, a.policyCommands(aim)[0], a.settingsCommands(aim)[0], any(a.requirement(1))))
	proposal := proposalOf(a.now(), fatal)

	// Ann has signed these two, but the first says something else, and the second has expired.
	innocent := a.eve.command(a.quotaCommands(aim)[0])
	extended := submission(proposalOf(a.now(), fatal, innocent), a.eve)
	extended.Approvals = append(extended.Approvals, submission(proposalOf(a.now(), innocent), a.ann).Approvals...)
	expired := submission(proposalOf(a.now()-fsop.ProposalLifetime-fsop.Hour, fatal), a.eve, a.ann)

	calls := []fsop.Args{
		submission(proposal),
		submission(proposal, a.eve),
		submission(proposal, a.eve, a.eve),
		submission(proposal, a.eve, signingKey{a.eve.Keyring, a.ann.id}),
		submission(proposal, a.eve, signingKeyOf(a.w, "stolen")),
		submission(proposal, a.eve, signingKey{a.w.Keyring(a.w.Identities[a.replica.ID]), fsop.FrontEnd(a.replica.ID)}),
		extended,
		expired,
	}
	return append(calls, a.replays()...)
}

// replays returns what honest operators have had executed, whole and in single steps.
func (a *adversary) replays() (calls []fsop.Args) {
	for _, args := range a.signed {
		calls = append(calls, args)
		submitted, isProposal := args.(*fsop.SubmitProposal)
		if !isProposal {
			continue
		}
		_, steps, err := fsop.DecodeProposal(submitted.Proposal)
		a.w.Must(err)
		calls = append(calls, steps[0].Args)
	}
	return calls
}
