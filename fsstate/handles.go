package fsstate

import (
	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

// Files from LevelFirst have handles that follow from the public seed. inodes/handles.go says how
// a renewal replaces them.

// renewHandles executes fsop.RenewHandles.
func (fs *FS) renewHandles(_ request, a *fsop.RenewHandles) fsop.Result {
	var o fsop.RenewalCommand
	r := new(fsop.RenewHandlesResult)
	r.Status = fs.members.DecodeCommand(fsop.RenewalCommandDomain, a.Command, a.Signature, &o)
	switch {
	case r.Status != fsop.OK:
	case len(o.Key) != len(fsop.Seed{}):
		r.Status = fsop.EINVAL
	default:
		r.Status = fs.files.RenewHandles(fsop.Seed(o.Key))
	}
	if r.Status == fsop.OK {
		fs.locks.DropAll()
	}
	return r
}

// checkHandles answers fsop.CheckHandles.
func checkHandles(v inodes.View, _ *fsop.CheckHandles) *fsop.CheckHandlesResult {
	return &fsop.CheckHandlesResult{Computable: v.State.MayPredateSecrets() && v.HasComputableHandles()}
}

// MayHaveComputableHandles is false if HasComputableHandles is certainly so. It reads nothing.
func (s *Snapshot) MayHaveComputableHandles() bool { return s.state.MayPredateSecrets() }

// HasComputableHandles reports whether the state needs fsop.RenewHandles. It may read some hundred
// inodes.
func (s *Snapshot) HasComputableHandles() bool { return checkHandles(s.view().View, nil).Computable }

// RenewComputableHandles renews the handles of a state that belongs to no group yet, such as one
// from Refound, if any can be computed. That is also so after a Salvage without the superblock.
// key must be random.
func (fs *FS) RenewComputableHandles(key fsop.Seed) {
	if fs.state.FeatureLevel >= fsop.LevelRenewal && fs.view().HasComputableHandles() {
		fs.files.RenewHandles(key)
		fs.flush()
	}
}

// fill answers a Fill or an Observe.
func (v reader) fill(via fsop.FrontEnd, args fsop.Args) fsop.Result {
	r := v.observe(via, args)
	maskFacts(v.State, r.Facts)
	return r
}

// maskFacts gives the records among facts from the tree the generations in force, in place. So the
// caches have the handles that the replicas accept.
func maskFacts(s *inodes.State, facts []byte) {
	if s.RenewedBelow == 0 {
		return
	}
	layout.Facts(facts, func(k tree.Key, value []byte) {
		if k == layout.InodeKey(k.Hi) {
			s.MaskRecord(k.Hi, value)
		}
	})
}
