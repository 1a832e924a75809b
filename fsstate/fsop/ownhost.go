package fsop

import (
	"net/netip"
	"strings"
)

// LevelClosed is the level from which
//
//   - an export that a signed command leaves without machines is for OwnHost, not for everybody,
//   - Op.Machine may have the mark of MarkOwnHost.
//
// A stored export without machines still admits everybody. The replicas hold this level back until
// an operator has replaced those (exports.Undecided).
const LevelClosed FeatureLevel = 11

// Loopback is the address that stands for a front end's own host. An export that admits it admits
// that host at any of its addresses.
var Loopback = netip.AddrFrom4([4]byte{127, 0, 0, 1})

// OwnHost returns the Export.Machines of an export for the front end's own host.
func OwnHost() []string { return []string{"127.0.0.0/8", "::1/128"} }

// Everybody returns the Export.Machines that admit every host.
func Everybody() []string { return []string{"0.0.0.0/0", "::/0"} }

const ownHostMark = "+own"

// MarkOwnHost returns the Op.Machine for an address of the front end's own host. Only the front end
// can know that. The mark gives it nothing new, because it could claim Loopback as well.
func MarkOwnHost(machine string) string { return machine + ownHostMark }

// CutOwnHost is the inverse of MarkOwnHost.
func CutOwnHost(marked string) (machine string, own bool) {
	return strings.CutSuffix(marked, ownHostMark)
}
