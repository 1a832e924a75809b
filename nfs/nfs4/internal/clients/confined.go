package clients

import (
	"fmt"

	"bfsd/nfs/internal/opcall"
)

// An ordinary user's program on the front end's own machine has the address of that machine's
// kernel, and can guess its names and ids. Its calls are confined (rpc.Call.Confined), and reach
// only the clients that its user has introduced. Otherwise it could end the kernel's sessions, and
// free the locks of all users.

// machine tells apart clients that give themselves the same name.
func (c *Call) machine() string {
	address := opcall.Machine(c.call.Peer)
	if c.call.Confined {
		return fmt.Sprintf("%s user %d", address, c.call.Cred.UID)
	}
	return address
}

// mayUse reports whether the call may act for a client.
func (c *Call) mayUse(cl *client) bool {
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
