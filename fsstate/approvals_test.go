package fsstate

import (
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"strings"
	"testing"

	"bfsd/fsstate/fsop"
	"bfsd/internal/test/kit"
)

var (
	ann     = fsop.Member{ID: 102, Name: "ann", Operator: true, Key: []byte("ann's")}
	ben     = fsop.Member{ID: 103, Name: "ben", Operator: true, Key: []byte("ben's")}
	cat     = fsop.Member{ID: 104, Name: "cat", Operator: true, Key: []byte("cat's")}
	dan     = fsop.Member{ID: 105, Name: "dan", Operator: true, Key: []byte("dan's")}
	auditor = fsop.Member{ID: 101, Name: "auditor", Backup: true, Key: []byte("k101")}
)

// board is a state with several operators, of whom two must sign. ann is the one who tries alone.
type board struct {
	*testing.T

	fs  *FS
	now fsop.Time
}

func newBoard(t *testing.T, more ...fsop.Member) *board {
	t.Helper()
	cfg := Config{FeatureLevel: fsop.LevelNewest, MaxBytes: 1 << 20, MaxInodes: 100, Replicas: 4, Keys: plainKeys{}, AuditLog: true}
	b := &board{t, New(cfg), noon}
	voteAt(t, b.fs, noon, with(append([]fsop.Member{gateway, auditor, ann, ben, cat}, more...)...), 0, 1, 2)
	b.alone(fsop.OK, &fsop.SnapshotSetCommand{Create: "old"})
	b.alone(fsop.OK, &fsop.RequireCommand{Operators: 2})
	return b
}

func (b *board) run(args fsop.Args) fsop.Result {
	b.Helper()
	r, err := fsop.DecodeResult(args.Kind(), b.fs.ExecuteFrom(ann.ID, fsop.EncodeOp(&fsop.Op{Args: args}), b.now))
	kit.Must(b.T, err)
	return r
}

// signed gives a command the version in force, and an operator's signature.
func (b *board) signed(by fsop.Member, command any) fsop.Args {
	b.Helper()
	var args fsop.Args
	var domain string
	var version uint64
	switch command.(type) {
	case *fsop.PolicyCommand:
		args, domain, version = new(fsop.SetPolicy), fsop.PolicyCommandDomain, b.fs.PolicyVersion()
	case *fsop.KeyCommand:
		args, domain, version = new(fsop.SetKey), fsop.KeyCommandDomain, b.fs.state.GetKeys().Version
	case *fsop.SettingsCommand:
		args, domain, version = new(fsop.SetSettings), fsop.SettingsCommandDomain, b.fs.Settings().Version
	case *fsop.QuotaCommand:
		args, domain, version = new(fsop.SetQuota), fsop.QuotaCommandDomain, b.fs.state.QuotaVersion()
	case *fsop.DirQuotaCommand:
		args, domain, version = new(fsop.SetDirQuota), fsop.DirQuotaCommandDomain, b.fs.state.QuotaVersion()
	case *fsop.HeldCommand:
		args, domain, version = new(fsop.SetHeld), fsop.HeldCommandDomain, b.fs.state.QuotaVersion()
	case *fsop.SnapshotSetCommand:
		args, domain, version = new(fsop.SetSnapshots), fsop.SnapshotSetCommandDomain, b.fs.state.SnapshotsVersion()
	case *fsop.SnapshotCommand:
		args, domain, version = new(fsop.CommandSnapshots), fsop.SnapshotCommandDomain, b.fs.state.SnapshotsVersion()
	case *fsop.AuditLogCommand:
		args, domain, version = new(fsop.SetAuditLog), fsop.AuditLogCommandDomain, b.fs.state.auditLog.Version
	case *fsop.RequireCommand:
		args, domain, version = new(fsop.Require), fsop.RequireCommandDomain, b.fs.state.GetRequirement().Version
	case *fsop.RenewalCommand:
		args, domain = new(fsop.RenewHandles), fsop.RenewalCommandDomain
	}
	if replaces := reflect.ValueOf(command).Elem().FieldByName("Replaces"); replaces.IsValid() {
		replaces.SetUint(version)
	}
	encoded := fsop.AppendValue(nil, command)
	if policy, is := command.(*fsop.PolicyCommand); is {
		var err error
		encoded, err = fsop.EncodePolicyCommand(policy)
		kit.Must(b.T, err)
	}
	fields := reflect.ValueOf(args).Elem()
	fields.FieldByName("Command").SetBytes(encoded)
	fields.FieldByName("Signature").SetBytes(plainSignature(by.Key, append([]byte(domain), encoded...)))
	return args
}

// wants runs an operation. If that is refused, it must change nothing.
func (b *board) wants(want fsop.Status, args fsop.Args) {
	b.Helper()
	before := b.contents()
	if r := b.run(args); r.Code() != want {
		b.Fatalf("%v: %+v, want status %d", args.Kind(), r, want)
	}
	if want != fsop.OK && b.contents() != before {
		b.Fatalf("%v is refused, but has changed the state", args.Kind())
	}
}

// contents is the state without the superblock, whose clock every operation advances.
func (b *board) contents() string {
	var all []string
	kit.Must(b.T, b.fs.Snapshot().Diff(nil, func(k, v []byte) error {
		all = append(all, string(k)+string(v))
		return nil
	}))
	slices.Sort(all)
	return strings.Join(all[1:], "")
}

func (b *board) alone(want fsop.Status, command any) {
	b.Helper()
	b.wants(want, b.signed(ann, command))
}

// proposal returns ann's proposal with the signatures of some operators.
func (b *board) proposal(steps []fsop.Args, signers ...fsop.Member) *fsop.SubmitProposal {
	p := fsop.Proposal{Made: b.now}
	for _, step := range steps {
		p.Steps = append(p.Steps, fsop.EncodeOp(&fsop.Op{Args: step}))
	}
	a := &fsop.SubmitProposal{Proposal: fsop.AppendValue(nil, &p)}
	for _, m := range signers {
		signature := plainSignature(m.Key, append([]byte(fsop.ProposalDomain), a.Proposal...))
		a.Approvals = append(a.Approvals, fsop.Approval{Operator: m.ID, Signature: signature})
	}
	return a
}

func (b *board) proposed(command any, signers ...fsop.Member) *fsop.SubmitProposal {
	b.Helper()
	return b.proposal([]fsop.Args{b.signed(ann, command)}, signers...)
}

func (b *board) together(command any) {
	b.Helper()
	b.wants(fsop.OK, b.proposed(command, ann, ben))
}

// records returns the records of a source, as "signers: command".
func (b *board) records(source fsop.Source) (all []string) {
	for next := (&fsop.ReadAuditLog{Newest: ^uint64(0)}); next != nil; {
		read := b.run(next).(*fsop.ReadAuditLogResult)
		for _, chunk := range read.Chunks {
			for r := new(fsop.Record); chunk.Source == source && r.Cut(&chunk.Records); {
				all = append(all, r.Name+": "+r.ToName)
			}
		}
		next = &fsop.ReadAuditLog{Newest: ^uint64(0), Source: read.Source, Chunk: read.Chunk}
		if !read.More {
			next = nil
		}
	}
	return all
}

func deleteOld() any { return &fsop.SnapshotSetCommand{Delete: []string{"old"}} }

func auditLogOf(on bool, bytes uint64, days uint32) any {
	return &fsop.AuditLogCommand{Settings: fsop.AuditLogSettings{On: on, Bytes: bytes, Days: days}}
}

func TestOneOperatorAloneGivesNoCommandButTheHarmless(t *testing.T) {
	covered := map[fsop.Kind]bool{}
	for i, command := range []any{
		deleteOld(),
		&fsop.SnapshotSetCommand{Create: "new", Delete: []string{"old"}},
		&fsop.SnapshotSetCommand{Schedule: new(fsop.Schedule)},
		&fsop.SnapshotCommand{Directory: ".past"},
		&fsop.SnapshotCommand{Cancel: true},
		&fsop.SnapshotCommand{Restore: &fsop.RestoreCommand{Snapshot: "old", Path: "/", Undo: "undo"}},
		&fsop.PolicyCommand{Exports: []fsop.Export{{Path: "/", Machines: fsop.OwnHost()}}},
		&fsop.KeyCommand{Member: ben.ID, Number: 1, Key: []byte("ann's second")},
		&fsop.KeyCommand{Member: ann.ID, Number: 1, Key: []byte("a thief's")},
		&fsop.SettingsCommand{Add: []fsop.Member{{ID: 200, Name: "puppet", Operator: true, Key: []byte("ann's second")}}},
		&fsop.SettingsCommand{Remove: []fsop.FrontEnd{gateway.ID, cat.ID}},
		&fsop.SettingsCommand{Remove: []fsop.FrontEnd{auditor.ID}},
		&fsop.SettingsCommand{MaxBytes: 1<<20 - 1},
		&fsop.SettingsCommand{MaxBytes: 2 << 20, MaxInodes: 99},
		&fsop.QuotaCommand{Off: true},
		&fsop.DirQuotaCommand{Dirs: []fsop.DirQuota{{Path: "/", MaxFiles: 9}}},
		&fsop.HeldCommand{},
		auditLogOf(false, 1<<20, 30), auditLogOf(true, 1<<20-1, 30), auditLogOf(true, 0, 30), auditLogOf(true, 2<<20, 29),
		&fsop.RenewalCommand{Key: renewalKey[:]},
		&fsop.RequireCommand{Operators: 1},
	} {
		t.Run(fmt.Sprintf("%d %T", i, command), func(t *testing.T) {
			b := newBoard(t, dan)
			b.alone(fsop.OK, auditLogOf(true, 1<<20, 30))
			args := b.signed(ann, command)
			covered[args.Kind()] = true
			b.wants(fsop.EAPPROVAL, args)
			b.wants(fsop.EAPPROVAL, b.proposed(command, ann))
			b.together(command)
			records := b.records(fsop.SourceCommands)
			if !slices.ContainsFunc(records, func(r string) bool { return strings.HasPrefix(r, "ann, ben: ") }) {
				t.Errorf("no record names both signers: %q", records)
			}
			wantSound(t, b.fs.Snapshot())
		})
	}
	for k := fsop.KindNone + 1; k < fsop.KindEnd; k++ {
		_, signed := reflect.TypeOf(fsop.NewArgs(k)).Elem().FieldByName("Signature")
		if signed && !covered[k] {
			t.Errorf("%v is signed, and this test does not propose it", k)
		}
	}
}

func TestHarmlessCommandsNeedNoApproval(t *testing.T) {
	b := newBoard(t)
	for _, command := range []any{
		&fsop.SnapshotSetCommand{Create: "new"},
		&fsop.SnapshotCommand{Keep: "old"},
		&fsop.SettingsCommand{Remove: []fsop.FrontEnd{gateway.ID}},
		&fsop.SettingsCommand{MaxBytes: 2 << 20},
		&fsop.SettingsCommand{MaxInodes: 101},
		auditLogOf(true, 1<<20, 2557),
	} {
		b.alone(fsop.OK, command)
	}
}

func TestOneOperatorCountsOnce(t *testing.T) {
	twin := fsop.Member{ID: 105, Name: "twin", Operator: true, Key: ann.Key}
	b := newBoard(t, twin)
	b.wants(fsop.EAPPROVAL, b.proposed(deleteOld(), ann, ann))
	b.wants(fsop.EAPPROVAL, b.proposed(deleteOld(), ann, twin))
	b.wants(fsop.EPERM, b.proposed(deleteOld(), ann, gateway))
	b.wants(fsop.EPERM, b.proposed(deleteOld(), ann, auditor))
	b.wants(fsop.EPERM, b.proposed(deleteOld(), ann, fsop.Member{ID: ben.ID, Key: ann.Key}))
	b.wants(fsop.EPERM, b.proposed(deleteOld()))
	b.together(deleteOld())
	b.alone(fsop.EAPPROVAL, &fsop.QuotaCommand{Off: true}) // the approval has ended with its proposal
}

func TestAChangedOutdatedOrRepeatedProposalChangesNothing(t *testing.T) {
	b := newBoard(t)
	changed := b.proposed(deleteOld(), ann, ben)
	changed.Proposal = b.proposed(&fsop.QuotaCommand{Off: true}).Proposal
	b.wants(fsop.EPERM, changed)

	outdated := b.proposal([]fsop.Args{b.signed(ann, &fsop.HeldCommand{}), b.signed(ann, deleteOld())}, ann, ben)
	b.alone(fsop.OK, &fsop.SnapshotSetCommand{Create: "new"})
	b.wants(fsop.ENOTSYNC, outdated)

	byOldKey := b.proposed(deleteOld(), ann, cat)
	b.together(&fsop.KeyCommand{Member: cat.ID, Number: 1, Key: []byte("cat's new")})
	b.wants(fsop.EPERM, byOldKey)

	good := b.proposed(deleteOld(), ann, ben)
	good.OnlyCheck = true
	b.wants(fsop.OK, good)
	good.OnlyCheck = false
	b.wants(fsop.OK, good)
	b.wants(fsop.EEXIST, good)
}

func TestAProposalCannotBeKeptForLater(t *testing.T) {
	b := newBoard(t)
	kept := b.proposed(deleteOld(), ann, ben)
	b.now += 30 * fsop.Day
	postdated := b.proposed(deleteOld(), ann, ben)
	b.now = noon + fsop.ProposalLifetime + fsop.Minute
	b.wants(fsop.ESTALE, kept)
	b.wants(fsop.ESTALE, postdated)
}

func TestAProposalHasOnlyCommandsWithoutHiddenFields(t *testing.T) {
	b := newBoard(t)
	longer := b.signed(ann, deleteOld()).(*fsop.SetSnapshots)
	longer.Command = append(longer.Command, 1)
	longer.Command[0]++ // the length of the array
	longer.Signature = plainSignature(ann.Key, append([]byte(fsop.SnapshotSetCommandDomain), longer.Command...))
	for _, step := range []fsop.Args{&fsop.Upkeep{}, &fsop.Mkdir{Name: "x"}, b.proposed(deleteOld(), ann, ben), longer} {
		b.wants(fsop.EINVAL, b.proposal([]fsop.Args{step}, ann, ben))
	}
	b.wants(fsop.EINVAL, b.proposal(nil, ann, ben))
}

func TestScheduledSnapshotsOutdateNoProposal(t *testing.T) {
	b := newBoard(t)
	b.together(&fsop.SnapshotSetCommand{Schedule: &fsop.Schedule{Every: 3600, Hourly: 2}})
	proposal := b.proposed(deleteOld(), ann, ben)
	for range 5 {
		b.now += fsop.Hour
		b.run(&fsop.Upkeep{})
	}
	b.wants(fsop.OK, proposal)
}

func TestAnOperatorCannotOutdateItsOwnRemoval(t *testing.T) {
	b := newBoard(t, dan)
	removal := b.proposal([]fsop.Args{b.signed(ben, &fsop.SettingsCommand{Remove: []fsop.FrontEnd{ann.ID}})}, ben, cat)
	b.alone(fsop.OK, &fsop.SettingsCommand{MaxInodes: 101})
	if r := b.run(removal); r.Code() != fsop.OK || b.fs.Settings().Member(ann.ID) != nil {
		t.Errorf("the removal: %+v", r)
	}
}

func TestThereAreAlwaysMoreOperatorsThanRequired(t *testing.T) {
	b := newBoard(t)
	for _, command := range []any{
		&fsop.SettingsCommand{Remove: []fsop.FrontEnd{cat.ID}}, &fsop.RequireCommand{Operators: 3}, &fsop.RequireCommand{},
	} {
		if r := b.run(b.proposed(command, ann, ben)).(*fsop.SubmitProposalResult); r.Refusal != fsop.EINVAL {
			t.Errorf("%+v: %+v", command, r)
		}
	}
}

func TestTheRequirementSurvivesARestartAndEndsWithARescue(t *testing.T) {
	b := newBoard(t)
	b.fs = reloaded(t, b.fs)
	b.alone(fsop.EAPPROVAL, deleteOld())
	voteAt(t, b.fs, noon, with(gateway, ann), 0, 1, 2, 3) // an edited file is no rescue
	b.alone(fsop.EAPPROVAL, deleteOld())
	heir := heirOf(7, noon)
	voteAt(t, b.fs, noon, with(heir), 0, 1, 2)
	if r := executed[fsop.Result](t, b.fs, heir.ID, b.signed(heir, deleteOld())); r.Code() != fsop.OK {
		t.Errorf("the heir's command: %+v", r)
	}
}

// The log has its smallest size, which a month of harmless commands exceeds.
func TestNoFloodPushesOutARecordOrGrowsWithoutBound(t *testing.T) {
	const days = 29
	b := newBoard(t)
	b.together(&fsop.SnapshotCommand{Directory: ".past"})
	root := b.run(&fsop.Resolve{Path: "/"}).(*fsop.LookupResult).Object
	b.wants(fsop.OK, &fsop.Mkdir{Dir: root, Name: "made"})
	before := len(b.records(fsop.SourceCommands))
	for range days {
		b.now += fsop.Day
		for range fsop.HarmlessPerDay + 5 {
			b.run(b.signed(ann, &fsop.SnapshotCommand{Keep: "old"}))
		}
		b.run(&fsop.Upkeep{})
	}
	records := b.records(fsop.SourceCommands)
	if len(records) != before+days*fsop.HarmlessPerDay || !slices.Contains(records, "ann, ben: snapshot directory .past") {
		t.Errorf("%d records, after %d; the first are %q", len(records), before, records[:3])
	}
	if len(b.records(fsop.Source(ann.ID))) != 1 {
		t.Error("the commands have pushed out the record of a directory")
	}
	b.alone(fsop.EAPPROVAL, &fsop.SnapshotCommand{Keep: "old"})
	b.wants(fsop.OK, b.signed(ben, &fsop.SnapshotCommand{Keep: "old"}))
}

func TestAFloodOfChangesPushesOutNoCommand(t *testing.T) {
	b := newBoard(t)
	for range 40 { // each day begins a chunk
		b.now += fsop.Day
		b.alone(fsop.OK, auditLogOf(true, 0, 100))
	}
	before := b.records(fsop.SourceCommands)
	root := b.run(&fsop.Resolve{Path: "/"}).(*fsop.LookupResult).Object
	for range 300 {
		b.run(&fsop.Mkdir{Dir: root, Name: strings.Repeat("x", 250)})
		b.run(&fsop.Rmdir{Dir: root, Name: strings.Repeat("x", 250)})
	}
	log := b.run(&fsop.GetAuditLog{}).(*fsop.GetAuditLogResult)
	if after := b.records(fsop.SourceCommands); !slices.Equal(before, after) || log.Used > log.Size {
		t.Errorf("%d of %d commands are left, and %d of %d bytes are used", len(after), len(before), log.Used, log.Size)
	}
}

func TestAloneAPolicyOnlyRevokes(t *testing.T) {
	desk := fsop.CertifiedMachine("desk", fsop.KeyAddress([]byte("desk"))).Entries
	lab := fsop.CertifiedMachine("lab", fsop.KeyAddress([]byte("lab"))).Entries
	both, nobody, lan := slices.Concat(desk, lab), []string{fsop.NoMachine}, []string{netip.MustParsePrefix("10.0.0.0/8").String()}
	rw := func(path string, machines []string, via ...fsop.FrontEnd) fsop.Export {
		return fsop.Export{Path: path, Machines: machines, FrontEnds: via}
	}
	ro := func(path string, machines []string, via ...fsop.FrontEnd) fsop.Export {
		return fsop.Export{Path: path, Machines: machines, FrontEnds: via, ReadOnly: true}
	}
	type policy = []fsop.Export
	const removed, refused = 100, fsop.EAPPROVAL
	for name, c := range map[string]struct {
		before, after policy
		want          fsop.Status
	}{
		"drops a machine":               {policy{rw("/", both)}, policy{rw("/", lab)}, fsop.OK},
		"drops its entry":               {policy{ro("/", desk), rw("/", lan)}, policy{rw("/", lan)}, fsop.OK},
		"closes its directory":          {policy{rw("/", lan), rw("/a", desk)}, policy{rw("/", lan), rw("/a", nobody)}, fsop.OK},
		"drops a removed gateway":       {policy{ro("/", lan, removed), rw("/", lan, removed, 0)}, policy{rw("/", lan, 0)}, fsop.OK},
		"opens to the parent":           {policy{rw("/", lan), rw("/a", desk)}, policy{rw("/", lan)}, refused},
		"opens to its later entry":      {policy{ro("/", desk), rw("/", both)}, policy{rw("/", both)}, refused},
		"opens to everybody's entry":    {policy{ro("/", desk), rw("/", fsop.Everybody())}, policy{rw("/", fsop.Everybody())}, refused},
		"drops a present front end":     {policy{ro("/", lan, 0), rw("/", lan)}, policy{rw("/", lan)}, refused},
		"empties the front ends":        {policy{rw("/", lan, removed)}, policy{rw("/", lan)}, refused},
		"empties the machines":          {policy{rw("/", desk)}, policy{rw("/", nil)}, refused},
		"exchanges a machine":           {policy{rw("/", desk)}, policy{rw("/", lab)}, refused},
		"makes writable, too":           {policy{ro("/", both)}, policy{rw("/", lab)}, refused},
		"changes the order":             {policy{ro("/", lan), rw("/", lan)}, policy{rw("/", lan), ro("/", lan)}, refused},
		"exports a directory to nobody": {policy{rw("/", lan)}, policy{rw("/", lan), rw("/a", nobody)}, refused},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBoard(t)
			b.wants(fsop.OK, &fsop.Mkdir{Dir: b.run(&fsop.Resolve{Path: "/"}).(*fsop.LookupResult).Object, Name: "a"})
			b.together(&fsop.PolicyCommand{Exports: c.before})
			b.alone(fsop.OK, &fsop.SettingsCommand{Remove: []fsop.FrontEnd{removed}})
			b.alone(refused, &fsop.PolicyCommand{Exports: c.after, Seals: &[]fsop.Seal{}})
			b.alone(c.want, &fsop.PolicyCommand{Exports: c.after})
		})
	}
}

func TestTheAuditLogNamesEachChangeOfAWriteOnceDirectory(t *testing.T) {
	b := newBoard(t)
	b.wants(fsop.OK, &fsop.Mkdir{Dir: b.run(&fsop.Resolve{Path: "/"}).(*fsop.LookupResult).Object, Name: "a"})
	archive := fsop.Seal{Path: "/", After: fsop.Hour, Keep: 2557 * fsop.Day}
	for _, seals := range [][]fsop.Seal{{archive}, {archive, {Path: "/a"}}, {}} {
		b.together(&fsop.PolicyCommand{Exports: []fsop.Export{{Path: "/"}, {Path: "/a"}}, Seals: &seals})
	}
	got := slices.DeleteFunc(b.records(fsop.SourceCommands), func(r string) bool { return !strings.Contains(r, "set: /") })
	slices.Reverse(got)
	want := []string{
		"ann, ben: export-policy set: / is write-once, with seal_after 3600s and keep 2557d",
		"ann, ben: export-policy set: /a is not write-once",
		"ann, ben: export-policy set: / loses its seal_after 3600s and keep 2557d",
		"ann, ben: export-policy set: /a is no exception any more",
	}
	if !slices.Equal(got, want) {
		t.Errorf("the records are %q", got)
	}
}

func TestEarlierLevelsKnowNoApprovals(t *testing.T) {
	fs := withSettings(t, configured)
	fs.Raise(fsop.LevelApprovals - 1)
	for _, args := range []fsop.Args{&fsop.Require{}, &fsop.GetRequirement{}, &fsop.SubmitProposal{}} {
		if s := executed[fsop.Result](t, fs, operator.ID, args).Code(); s != fsop.EBADOP {
			t.Errorf("%v: status %d", args.Kind(), s)
		}
	}
}
