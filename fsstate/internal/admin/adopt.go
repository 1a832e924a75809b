package admin

import (
	"fmt"
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
)

// rights is what another state takes over beside the files.
type rights struct {
	Policy *inodes.Policy
	seals  []fsop.Seal
	quotas inodes.QuotaLimits
}

// RightsOf returns the export policy, the seals and the quotas of a state.
func RightsOf(v inodes.View) rights {
	return rights{v.State.Policy, v.Seals(), v.QuotaLimits()}
}

// Adopt puts another state's rights in force. called is as for Refound.
func (t *Tables) Adopt(r rights, called func(fsop.FrontEnd) fsop.FrontEnd) error {
	// The files of a snapshot or of a damaged state may lack a directory.
	seals := slices.DeleteFunc(slices.Clone(r.seals), func(s fsop.Seal) bool {
		dir, _ := t.Files.View().DirectoryAt(s.Path)
		return dir != s.Dir
	})
	if r.Policy != nil {
		if s := t.StorePolicy(r.Policy.Renumbered(called), seals); s != fsop.OK {
			return fmt.Errorf("fsstate: keep the export policy: status %d", s)
		}
	}
	t.Files.AdoptQuotas(r.quotas)
	return nil
}
