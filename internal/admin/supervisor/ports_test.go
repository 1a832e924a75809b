package supervisor

import (
	"testing"

	"bfsd/replica/config"
)

func TestACopyAvoidsThePortsOfAStoppedOriginal(t *testing.T) {
	original := &config.Cluster{Replicas: []config.Replica{{Peer: "h:12050", NFS: "h:12051", Status: "h:12052"}}}
	for gateway, want := range map[int]int{2049: 2049, 12047: 12152, 12049: 12152, 13049: 13049} {
		if got := portForCopy(original, gateway); got != want {
			t.Errorf("with a gateway at %d, the replicas listen above %d, want %d", gateway, got, want)
		}
	}
}
