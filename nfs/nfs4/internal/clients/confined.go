package clients

import (
	"encoding/binary"
	"fmt"
	"net/netip"

	"bfsd/fsstate/fsop"
	"bfsd/nfs/internal/opcall"
)

// An ordinary user's program on the front end's own machine has the address of that machine's
// kernel, and can guess its names and ids. Its calls are confined (rpc.Call.Confined), and reach
// only the clients that its user has introduced. Otherwise it could end the kernel's sessions, and
// free the locks of all users.

// machine tells apart clients that give themselves the same name.
func (c *Call) machine() string {
	address := opcall.Machine(c.call.Peer)
	if c.call.TLS {
		address += " tls" // with an equal id, Linux would send a mount with TLS through the connection of one without
	}
	if c.call.Confined {
		return fmt.Sprintf("%s user %d", address, c.call.Cred.UID)
	}
	return address
}

// life returns that of a client that introduces itself. With a certificate it begins with bits of
// the key, so that a machine cannot choose a name that gives it another's checksum.
func (c *Call) life(owner, verifier []byte) clientLife {
	life := lifeOf(c.machine(), owner, verifier)
	if fsop.IsKeyAddress(c.call.Peer) {
		return keyBits(c.call.Peer)<<belowKeyBits | life&(1<<belowKeyBits-1)
	}
	return life
}

const belowKeyBits = 40

func keyBits(key netip.Addr) clientLife {
	b := key.As16()
	return clientLife(binary.BigEndian.Uint16(b[14:]))
}

// isCertified reports whether a client has last called with the key that its id is made from.
func (cl *client) isCertified() bool {
	return fsop.IsKeyAddress(cl.peer) && cl.id.life()>>belowKeyBits == keyBits(cl.peer)
}

// mayUse reports whether the call may act for a client. For one with a certificate that takes its key.
func (c *Call) mayUse(cl *client) bool {
	if cl.isCertified() && cl.peer != c.call.Peer {
		return false
	}
	return !c.call.Confined || (cl.confined && cl.user == c.call.Cred.UID)
}

// mayBe reports whether the call may introduce a life, which can end those with the same checksum.
// A program can choose its name so that it gets any checksum.
func (c *Call) mayBe(life clientLife) bool {
	for other, cl := range c.reg.byLife {
		if other.sameMachine(life) && !c.mayUse(cl) {
			return false
		}
	}
	return true
}
