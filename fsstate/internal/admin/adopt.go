package admin

import (
	"fmt"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
)

// rights is what another state takes over beside the files.
type rights struct {
	Policy *inodes.Policy
	quotas inodes.QuotaLimits
}

// RightsOf returns the export policy and the quotas of a state.
func RightsOf(v inodes.View) rights {
	return rights{v.State.Policy, v.QuotaLimits()}
}

// Adopt puts another state's rights in force. called is as for Refound.
func (t *Tables) Adopt(r rights, called func(fsop.FrontEnd) fsop.FrontEnd) error {
	if r.Policy != nil {
		if s := t.StorePolicy(r.Policy.Renumbered(called)); s != fsop.OK {
			return fmt.Errorf("fsstate: keep the export policy: status %d", s)
		}
	}
	t.Files.AdoptQuotas(r.quotas)
	return nil
}
