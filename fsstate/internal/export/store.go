package export

import (
	"fmt"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

func policyKey(part uint64) tree.Key { return tree.Key{Hi: layout.PolicyTag, Lo: part} }

// Load reads the policy from the tree.
func Load(v inodes.View) (*inodes.Policy, error) {
	b := layout.GetLong(v.Reader, policyKey(0), policyKey(fsop.PolicySizeMax/fsop.PageSize))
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
	return u, nil
}

// Store writes a policy whose Dirs are set to the tree, and returns it ready for use.
func Store(keys *layout.Part, v inodes.View, p fsop.Policy) (*inodes.Policy, fsop.Status) {
	u, err := inodes.NewPolicy(p, v)
	if err != nil {
		return nil, fsop.EINVAL
	}
	b := fsop.AppendValue(nil, &p)
	if len(b) > fsop.PolicySizeMax {
		return nil, fsop.EFBIG
	}
	keys.PutLong(policyKey(0), policyKey(^uint64(0)), b)
	return u, fsop.OK
}

// Check reports pairs beyond the largest policy. Load has verified the others.
func Check(r tree.Reader, report layout.Report) {
	report.Stray(r, policyKey(fsop.PolicySizeMax/fsop.PageSize), tree.Key{})
}
