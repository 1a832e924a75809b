package admin

import (
	"fmt"
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/auditlog"
	"bfsd/fsstate/internal/export"
	"bfsd/fsstate/internal/layout"
	"bfsd/fsstate/internal/posix"
	"bfsd/fsstate/internal/restore"
)

// SetPolicy executes fsop.SetPolicy.
func (t *Tables) SetPolicy(a *fsop.SetPolicy) *fsop.SetPolicyResult {
	r := &fsop.SetPolicyResult{Version: t.Files.View().Policy().Version}
	var o fsop.PolicyCommand
	if r.Status = t.Members.DecodeCommand(fsop.PolicyCommandDomain, a.Command, a.Signature, &o); r.Status != fsop.OK {
		return r
	}
	if o.Replaces != r.Version {
		r.Status = fsop.ENOTSYNC
		return r
	}
	p := fsop.Policy{Version: o.Replaces + 1, Exports: o.Exports}
	for i := range p.Exports {
		if len(p.Exports[i].Machines) == 0 && t.Files.State.FeatureLevel >= fsop.LevelClosed { // from the command of an earlier release
			p.Exports[i].Machines = fsop.OwnHost()
		}
	}
	if _, err := fsop.CheckPolicy(&p); err != nil {
		r.Status = fsop.EINVAL
		return r
	}
	seals := t.Files.View().Seals()
	if o.Seals != nil && t.Files.State.FeatureLevel >= fsop.LevelSeals {
		t.Members.Command.Command = auditlog.PolicyChange{Version: p.Version, Before: seals, After: *o.Seals}
		seals = *o.Seals
		r.Failed, r.Status = t.findSeals(seals)
	}
	if r.Status == fsop.OK {
		r.Failed, r.Status = t.findAndStore(p, seals)
	}
	if r.Status == fsop.OK {
		r.Version = p.Version
	}
	return r
}

// findSeals finds the directories of new seals, and checks that they may be put in force.
func (t *Tables) findSeals(seals []fsop.Seal) (failed string, s fsop.Status) {
	v := t.Files.View()
	if fsop.CheckSeals(seals) != nil {
		return "", fsop.EINVAL
	}
	if layer, _ := restore.Running(v); layer != 0 { // its paths were checked against the present seals
		return "", fsop.EDEADLK
	}
	for i := range seals {
		seals[i].Dir, s = v.DirectoryAt(seals[i].Path)
		if s != fsop.OK {
			return seals[i].Path, s
		}
	}
	return export.MayBegin(v, seals)
}

// FindAndStore finds the directories of a policy, and puts it in force. It returns the path that it
// did not find. The seals stay.
func (t *Tables) FindAndStore(p fsop.Policy) (failed string, s fsop.Status) {
	return t.findAndStore(p, t.Files.View().Seals())
}

func (t *Tables) findAndStore(p fsop.Policy, seals []fsop.Seal) (failed string, s fsop.Status) {
	for i := range p.Exports {
		e := &p.Exports[i]
		if e.Dir, s = t.Files.View().DirectoryAt(e.Path); s != fsop.OK {
			return e.Path, s
		}
	}
	t.Files.PreservePolicy()
	return "", t.StorePolicy(p, seals)
}

// StorePolicy puts a policy in force and into the tree.
func (t *Tables) StorePolicy(p fsop.Policy, seals []fsop.Seal) fsop.Status {
	u, s := export.Store(&t.Exports, t.Files.View(), p, seals)
	if s == fsop.OK {
		t.Files.UsePolicy(u)
	}
	return s
}

// Export creates the exported directories of a new file system, and sets its policy.
func (t *Tables) Export(exports []fsop.Export) {
	p := fsop.Policy{Exports: slices.Clone(exports)}
	mode := uint32(0o755)
	for i := range p.Exports {
		e := &p.Exports[i]
		at, s := fsop.Handle{Ino: layout.RootIno, Gen: layout.Generation(&t.Files.State.Seed, layout.RootIno)}, fsop.OK
		for name, rest := fsop.CutPath(e.Path); name != "" && s == fsop.OK; name, rest = fsop.CutPath(rest) {
			if found := posix.Lookup(t.Files.View(), &fsop.Cred{}, &fsop.Lookup{Dir: at, Name: name}); found.Status == fsop.OK {
				at = found.Object
				continue
			}
			made := posix.Mkdir(t.Files, &fsop.Cred{}, &fsop.Mkdir{Dir: at, Name: name, Set: fsop.SetAttrs{Mode: &mode}}, t.Files.State.Tick(0))
			at, s = made.Object, made.Status
		}
		if s != fsop.OK {
			panic(fmt.Sprintf("fsstate: making the exported directory %q of a new file system: status %d", e.Path, s))
		}
		e.Dir = at.Ino
	}
	if s := t.StorePolicy(p, nil); s != fsop.OK {
		panic(fmt.Sprintf("fsstate: store %d exports that EncodePolicyCommand should have refused: status %d", len(exports), s))
	}
}
