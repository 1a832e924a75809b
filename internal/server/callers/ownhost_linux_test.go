package callers

import (
	"net"
	"net/netip"
	"testing"

	"bfsd/internal/cluster/listen"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/netns"
	"bfsd/nfs/rpc"
)

func TestOnlyPresentAddressesOfThisMachineAreItsOwn(t *testing.T) {
	here, there := machines(t)
	expectOwn := func(o *OwnHost, in *netns.Namespace, from, to string, want bool) {
		t.Helper()
		guard := o.Watch(func(_, _ netip.AddrPort, _ net.Conn) (rpc.Confine, error) { return nil, nil })
		kit.Must(t, in.Do(func() error {
			_, err := guard(netip.MustParseAddrPort(from+":700"), netip.MustParseAddrPort(to+":2049"), nil)
			return err
		}))
		if got := o.Has(netip.MustParseAddr(from)); got != want {
			t.Errorf("%s counts as the own host of %s: %t, want %t", from, to, got, want)
		}
	}
	plain := new(OwnHost)
	expectOwn(plain, here, "10.9.0.1", "10.9.0.1", true)
	expectOwn(plain, here, "10.9.0.3", "10.9.0.1", true)
	expectOwn(plain, here, "10.9.0.2", "10.9.0.1", false)
	expectOwn(&OwnHost{Space: listen.Space(there.Path())}, here, "10.9.0.1", "10.9.0.2", true) // --netns

	kit.Must(t, here.IP(t.Context(), "addr del 10.9.0.3/24 dev left"))
	expectOwn(plain, here, "10.9.0.3", "10.9.0.1", false)
}
