package listen

import (
	"net"
	"testing"

	"bfsd/replica/config"
)

// In internal/test/e2e, TestReplicasWhoseOwnNamesAreLoopbackReachEachOther has machines whose own name resolves to 127.0.1.1.
func TestAReplicaListensWhereTheOthersReachIt(t *testing.T) {
	for _, tt := range []struct {
		name, own, other, listen, want string
	}{
		{"an address", "192.0.2.1", "192.0.2.2", "", "192.0.2.1:7"},
		{"loopback is meant", "localhost", "localhost", "", "localhost:7"},
		{"behind NAT", "192.0.2.1", "192.0.2.2", "10.0.0.1", "10.0.0.1:7"},
		{"behind NAT, IPv6", "2001:db8::1", "2001:db8::2", "::", "[::]:7"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			me := config.Replica{Peer: net.JoinHostPort(tt.own, "7"), Listen: tt.listen}
			cluster := &config.Cluster{Replicas: []config.Replica{me, {Peer: net.JoinHostPort(tt.other, "8")}}}
			if got := Address(t.Context(), cluster, me, me.Peer); got != tt.want {
				t.Errorf("it listens at %s, want %s", got, tt.want)
			}
		})
	}
}
