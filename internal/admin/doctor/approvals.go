package doctor

import (
	"path/filepath"

	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/replica/observe"
)

// approvals shows how many operators must sign, unless that is one. files may be nil.
func (x *examination) approvals(files *observe.FileUse) {
	if files == nil || files.RequiredOperators == 0 {
		return
	}
	x.ok("approvals", "%d operators must sign each command that is not harmless", files.RequiredOperators)
	if owners := clusterdir.OperatorsWithKeys(filepath.Dir(x.Config), x.cluster.Clients); len(owners) > 1 {
		x.find(Warning, "approvals", "Each should replace theirs by a key from their own machine: bfsd key make. Then delete the copies here.",
			"this machine has the keys of %s, so one person may count as several", terminal.List("operator", owners))
	}
}
