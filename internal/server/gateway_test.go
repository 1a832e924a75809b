package server

import (
	"net"
	"net/netip"
	"testing"

	"bfsd/internal/cluster/listen"
	"bfsd/replica/config"
)

func TestWhichGatewayAddressesAreLocal(t *testing.T) {
	for _, tc := range []struct {
		addr, netns string
		local       bool
	}{
		{"127.0.0.1:1", "", true},
		{"[::1]:1", "", true},
		{"[::]:1", "", false},
		{"10.111.0.2:1", "", false},
		{"10.111.0.2:1", "bfsd", true},
		{"0.0.0.0:1", "bfsd", false},
	} {
		if got := (GatewayOptions{Netns: listen.Space(tc.netns)}).endpoint(net.TCPAddrFromAddrPort(netip.MustParseAddrPort(tc.addr))); got.Local != tc.local {
			t.Errorf("%+v: %+v", tc, got)
		}
	}
}

// A replica that starts later than the gateway must find its port free.
func TestAGatewayLeavesTheStandardPortToAReplicaThatNeedsIt(t *testing.T) {
	l, err := (&net.ListenConfig{}).Listen(t.Context(), "tcp", "127.64.1.9:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for port, free := range map[string]bool{"12051": true, "2049": false} {
		cluster := &config.Cluster{Replicas: []config.Replica{{Peer: "a.example:12050", NFS: "a.example:" + port}}}
		also := Frontend{}.standard(t.Context(), listen.TCP, cluster, l.Addr().String())
		if (also != nil) != free {
			t.Errorf("with a replica at port %s, it listens at the standard port: %v", port, also != nil)
		}
		if also != nil {
			also.Close()
		}
	}
}
