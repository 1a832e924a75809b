package export

import (
	"fmt"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

func policyKey(part uint64) tree.Key { return tree.Key{Hi: layout.PolicyTag, Lo: part} }

// The policy has the parts below policyEnd, and its seals as many from there on.
const policyEnd = fsop.PolicySizeMax / fsop.PageSize

// Load reads the policy from the tree.
func Load(v inodes.View) (*inodes.Policy, error) {
	b := layout.GetLong(v.Reader, policyKey(0), policyKey(policyEnd-1))
	if b == nil {
		return nil, nil
	}
	var p fsop.Policy
	if err := fsop.DecodeAll(b, &p); err != nil {
		return nil, fmt.Errorf("invalid export policy: %w", err)
	}
	u, err := inodes.NewPolicy(p, v)
	if err != nil {
		return nil, fmt.Errorf("invalid export policy: %w", err)
	}
	seals, err := loadSeals(v)
	if err != nil {
		return nil, fmt.Errorf("invalid write-once exports: %w", err)
	}
	return u.WithSeals(seals, v), nil
}

func loadSeals(v inodes.View) (seals []fsop.Seal, err error) {
	b := layout.GetLong(v.Reader, policyKey(policyEnd), policyKey(2*policyEnd-1))
	if b == nil {
		return nil, nil
	}
	if err := fsop.DecodeAll(b, &seals); err != nil {
		return nil, err
	}
	return seals, fsop.CheckSeals(seals)
}

// Store writes a policy and seals whose Dirs are set to the tree, and returns them ready for use.
func Store(keys *layout.Part, v inodes.View, p fsop.Policy, seals []fsop.Seal) (*inodes.Policy, fsop.Status) {
	u, err := inodes.NewPolicy(p, v)
	if err != nil {
		return nil, fsop.EINVAL
	}
	b, encodedSeals := fsop.AppendValue(nil, &p), fsop.AppendValue(nil, seals)
	if max(len(b), len(encodedSeals)) > fsop.PolicySizeMax {
		return nil, fsop.EFBIG
	}
	keys.PutLong(policyKey(0), policyKey(^uint64(0)), b)
	if len(seals) == 0 {
		return u, fsop.OK
	}
	keys.PutLong(policyKey(policyEnd), policyKey(^uint64(0)), encodedSeals)
	return u.WithSeals(seals, v), fsop.OK
}

// Check reports pairs beyond the largest policy. Load has verified the others.
func Check(r tree.Reader, report layout.Report) {
	report.Stray(r, policyKey(2*policyEnd), tree.Key{})
}
