package supervisor

import (
	"strings"
	"testing"

	"bfsd/internal/cluster/clusterdir"
	"bfsd/replica/config"
)

func TestACopyThatLacksReplicasDoesNotStart(t *testing.T) {
	c := &Cluster{Options: Options{Dir: t.TempDir(), Found: func(*config.Cluster) {}}, Copy: clusterdir.Copy{Name: "copy"}}
	err := c.adapt(t.Context(), &config.Cluster{Replicas: make([]config.Replica, 4)}, "127.0.0.1", 13049)
	if err == nil || !strings.Contains(err.Error(), "would join the original's") {
		t.Errorf("a copy without replicas of its own: %v", err)
	}
}
