package verdict

import (
	"fmt"

	"bfsd/internal/base/terminal"
	"bfsd/replica/config"
	"bfsd/replica/observe"
)

// CheckIdentity fails if the status from the address of replica id is somebody else's. Such a
// status must not reach Judge. One that names no cluster passes, so that bfsd deploy can
// upgrade a replica of any release.
func CheckIdentity(s *observe.Status, cluster *config.Cluster, id int) error {
	switch {
	case s.Cluster == "":
		return nil
	case s.Cluster != cluster.ID.String():
		return fmt.Errorf("another cluster answers there, with the id %s", terminal.Quote(fmt.Sprintf("%.32s", s.Cluster)))
	case int64(s.ID) != int64(id) && s.OutsideOf(cluster.Epoch.Number) == "":
		return fmt.Errorf("replica %d answers there", s.ID)
	}
	return nil
}
