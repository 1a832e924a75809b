package worlds

import (
	"path"
	"reflect"
	"testing"

	"bfsd/fsstate/fsop"
	"bfsd/nfs/nfs3"
)

// A callRow makes the calls of one kind that aim at a name.
type callRow func(a *adversary, aim archiveEntry) []fsop.Args

// callRows has each kind that can change anything. Reads get arbitrary arguments.
var callRows = map[fsop.Kind]callRow{
	fsop.KindSetAttr: (*adversary).setAttrCalls,
	fsop.KindRename:  (*adversary).renameCalls,
	fsop.KindWrite: func(a *adversary, e archiveEntry) []fsop.Args {
		offset, forged := oneOf(a.rng, 0, e.attr.Size), []byte("forged")
		return []fsop.Args{&fsop.Write{Object: e.handle, Offset: offset, Data: forged}, &fsop.Write{Object: e.handle.Removed(), Data: forged}}
	},
	fsop.KindCreate: func(a *adversary, e archiveEntry) []fsop.Args {
		return []fsop.Args{
			&fsop.Create{Dir: e.dir, Name: e.name(), Set: fsop.SetAttrs{Size: new(uint64(0))}},
			&fsop.Create{Dir: e.dir, Name: e.name(), How: oneOf(a.rng, fsop.Unchecked, fsop.Guarded, fsop.Exclusive), Set: a.otherAttrs()},
		}
	},
	fsop.KindMkdir: oneCall(func(e archiveEntry) fsop.Args { return &fsop.Mkdir{Dir: e.dir, Name: e.name()} }),
	fsop.KindSymlink: oneCall(func(e archiveEntry) fsop.Args {
		return &fsop.Symlink{Dir: e.dir, Name: e.name(), Target: "forged"}
	}),
	fsop.KindMknod: oneCall(func(e archiveEntry) fsop.Args {
		return &fsop.Mknod{Dir: e.dir, Name: e.name(), Type: fsop.TypeFIFO}
	}),
	fsop.KindRemove: oneCall(func(e archiveEntry) fsop.Args { return &fsop.Remove{Dir: e.dir, Name: e.name()} }),
	fsop.KindRmdir:  oneCall(func(e archiveEntry) fsop.Args { return &fsop.Rmdir{Dir: e.dir, Name: e.name()} }),
	fsop.KindLink: func(a *adversary, e archiveEntry) []fsop.Args {
		return []fsop.Args{&fsop.Link{Object: e.handle, Dir: e.dir, Name: a.newName("link")}}
	},
	fsop.KindSetXattr:    oneCall(func(e archiveEntry) fsop.Args { return &fsop.SetXattr{Object: e.handle, Name: "user.forged"} }),
	fsop.KindRemoveXattr: oneCall(func(e archiveEntry) fsop.Args { return &fsop.RemoveXattr{Object: e.handle, Name: "user.origin"} }),
	fsop.KindAllocate:    oneCall(func(e archiveEntry) fsop.Args { return &fsop.Allocate{Object: e.handle, Length: fsop.PageSize} }),
	fsop.KindDeallocate:  oneCall(func(e archiveEntry) fsop.Args { return &fsop.Deallocate{Object: e.handle, Length: 4} }),
	fsop.KindCopyRange: func(a *adversary, e archiveEntry) []fsop.Args {
		return []fsop.Args{&fsop.CopyRange{To: e.handle, From: a.at(yearDir + "/contract"), ToOffset: 100, Length: 4}}
	},

	fsop.KindSetPolicy:        commandRow((*adversary).policyCommands),
	fsop.KindSetKey:           commandRow((*adversary).keyCommands),
	fsop.KindSetSettings:      commandRow((*adversary).settingsCommands),
	fsop.KindRequire:          commandRow((*adversary).requireCommands),
	fsop.KindSetSnapshots:     commandRow((*adversary).snapshotSetCommands),
	fsop.KindCommandSnapshots: commandRow((*adversary).snapshotCommands),
	fsop.KindSetQuota:         commandRow((*adversary).quotaCommands),
	fsop.KindSetDirQuota:      commandRow((*adversary).dirQuotaCommands),
	fsop.KindSetHeld:          commandRow((*adversary).heldCommands),
	fsop.KindSetAuditLog:      commandRow((*adversary).auditLogCommands),
	fsop.KindRenewHandles:     commandRow((*adversary).renewalCommands),
	fsop.KindChangeLedger:     (*adversary).ledgerCalls,
	fsop.KindVoteSettings:     (*adversary).voteCalls,
	fsop.KindSubmitProposal:   (*adversary).proposalCalls,

	// Nil stands for arbitrary arguments.
	fsop.KindLock: nil, fsop.KindLockCancel: nil, fsop.KindUnlock: nil, fsop.KindShare: nil, fsop.KindUnshare: nil,
	fsop.KindLockRelease: nil, fsop.KindLockAnswer: nil, fsop.KindLockRenew: nil, fsop.KindLockForget: nil,
	fsop.KindUncover: nil, fsop.KindPauseCovers: nil, fsop.KindKeepRemoved: nil, fsop.KindVoteRoom: nil, fsop.KindUpkeep: nil,
}

func TestTheAdversaryKnowsEveryCall(t *testing.T) {
	for _, kind := range allKinds() {
		if _, known := callRows[kind]; !known && !kind.ReadOnly() {
			t.Errorf("%v needs a row in callRows, with the arguments that would harm a sealed file most", kind)
		}
	}
}

func allKinds() (kinds []fsop.Kind) {
	for kind := range fsop.KindEnd {
		if fsop.NewArgs(kind) != nil {
			kinds = append(kinds, kind)
		}
	}
	return kinds
}

func oneCall(call func(archiveEntry) fsop.Args) callRow {
	return func(_ *adversary, e archiveEntry) []fsop.Args { return []fsop.Args{call(e)} }
}

func (a *adversary) callsOf(kind fsop.Kind, aim archiveEntry) []fsop.Args {
	if row := callRows[kind]; row != nil {
		return row(a, aim)
	}
	args := fsop.NewArgs(kind)
	a.fill(reflect.ValueOf(args).Elem(), aim)
	return []fsop.Args{args}
}

// fill gives a value arbitrary contents that have to do with a name.
func (a *adversary) fill(v reflect.Value, aim archiveEntry) {
	switch {
	case !v.CanSet():
	case v.Type() == reflect.TypeFor[fsop.Handle]():
		v.Set(reflect.ValueOf(oneOf(a.rng, aim.handle, aim.handle, aim.dir, aim.handle.Removed())))
	case v.Kind() == reflect.String:
		v.SetString(oneOf(a.rng, aim.name(), aim.path, emptySnapshot))
	case v.Kind() == reflect.Bool:
		v.SetBool(a.rng.IntN(2) == 0)
	case v.CanUint():
		v.SetUint(oneOf(a.rng, 0, 1, aim.handle.Ino))
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		a.fill(v.Index(0), aim)
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			a.fill(v.Field(i), aim)
		}
	}
}

func (a *adversary) otherAttrs() fsop.SetAttrs {
	return oneOf(a.rng,
		fsop.SetAttrs{}, fsop.SetAttrs{Mode: new(uint32(0))}, fsop.SetAttrs{UID: new(uint32(1000))},
		fsop.SetAttrs{Mtime: fsop.SetTime{How: fsop.TimeClient, Time: fsop.Day}})
}

func (a *adversary) setAttrCalls(e archiveEntry) []fsop.Args {
	return []fsop.Args{
		&fsop.SetAttr{Object: e.handle, Set: fsop.SetAttrs{Size: new(uint64(0))}},
		&fsop.SetAttr{Object: e.handle, Set: a.otherAttrs()},
	}
}

// renameCalls move a name away, also to one that may always be removed, and put another file in its place.
func (a *adversary) renameCalls(e archiveEntry) []fsop.Args {
	forged := a.newName("forged")
	return []fsop.Args{
		&fsop.Rename{FromDir: e.dir, FromName: e.name(), ToDir: e.dir, ToName: a.newName(oneOf(a.rng, "moved", ".nfs"))},
		&fsop.Rename{FromDir: e.dir, FromName: e.name(), ToDir: a.at(oneOf(a.rng, "/", exceptionDir)), ToName: a.newName("moved")},
		&fsop.Create{Dir: e.dir, Name: forged},
		&fsop.Rename{FromDir: e.dir, FromName: forged, ToDir: e.dir, ToName: e.name()},
		&fsop.Remove{Dir: e.dir, Name: forged}, // or it would be sealed, and the test would grow with each round
	}
}

// asClientsRoot goes through an honest gateway, with its cache and its bundles.
func (a *adversary) asClientsRoot(aim archiveEntry) {
	c, root := a.w.Gateways[0].Mount()
	defer c.Close()
	ctx := a.w.Context()
	dir, err := c.Walk(ctx, root, path.Dir(aim.path))
	if err != nil {
		return // the witness will say whether it had to stay
	}
	// Only the witness judges.
	if file, err := c.Lookup(ctx, dir.Object, aim.name()); err == nil {
		_ = c.WriteAt(ctx, file.Object, 0, []byte("forged"))
		_, _ = c.SetAttr(ctx, file.Object, nfs3.Sattr{Size: new(uint64(1))}, nil)
	}
	_, _ = c.WriteFile(ctx, dir.Object, aim.name(), []byte("forged"), 0o644)
	_, _ = c.Rename(ctx, dir.Object, aim.name(), dir.Object, a.newName("moved"))
	_, _ = c.Remove(ctx, dir.Object, aim.name())
}
