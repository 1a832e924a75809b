// Package callers decides whom an NFS call may name. With AUTH_SYS a call states its user, and the
// server relies on the client's kernel for that. But any user can open a socket. On the front end's
// own machine Linux tells who owns it, and its calls act as that user, unless its port is
// reserved. Of other machines only the port is known, so they must call from a reserved one. Off
// Linux that holds for the front end's own machine, too.
//
// Start reading at guard.admit. owner.go finds the owner of a socket.
package callers

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"runtime"
	"slices"
	"sync"
	"syscall"

	"bfsd/internal/cluster/listen"
	"bfsd/internal/server/groups"
	"bfsd/nfs/denials"
	"bfsd/nfs/rpc"
)

// Policy has the operator's choices. The zero value is the default.
type Policy struct {
	TrustLocalUsers bool // --trust-local-users
	AnyPort         bool // --no-reserved-ports
}

const (
	reservedEnd = 1024  // the first port that any user may open, by tradition
	nobody      = 65534 // an unknown user, and the group of a user without an account
	groupsMax   = 16    // in a credential of AUTH_SYS
)

type guard struct {
	Policy
	spaces []listen.Space // the network namespaces in which this machine's users may be
	groups *groups.Cache
	log    *slog.Logger
	scans  chan struct{} // one element for each scan for a connection, which occupies a thread

	explainUnmapped sync.Once
	denials         *denials.Log
}

// Guard returns the guard of a front end that listens in a network namespace. Its look-ups of
// groups end with ctx.
func (p Policy) Guard(ctx context.Context, space listen.Space, log *slog.Logger, denied *denials.Log) rpc.Guard {
	lookUp, err := groups.Machine()
	if err != nil { // as in the container image, which has no accounts either
		lookUp = func(context.Context, uint32) ([]uint32, error) { return nil, err }
	}
	return p.newGuard(ctx, space, lookUp, log, denied).admit
}

func (p Policy) newGuard(ctx context.Context, space listen.Space, lookUp groups.LookUp, log *slog.Logger, denied *denials.Log) *guard {
	return &guard{
		Policy: p,
		spaces: slices.Compact([]listen.Space{space, ""}),
		groups: groups.NewCache(ctx, lookUp, log, "only the group nobody"),
		log:    log,
		scans:  make(chan struct{}, runtime.GOMAXPROCS(0)),

		denials: denied,
	}
}

// admit is an rpc.Guard.
func (g *guard) admit(from, to netip.AddrPort, nc net.Conn) (rpc.Confine, error) {
	_, isSocket := nc.(syscall.Conn)
	if nc != nil && !isSocket { // a simulated network has no users
		return nil, nil
	}
	if g.TrustLocalUsers && (g.AnyPort || from.Addr().IsLoopback()) {
		return nil, nil
	}
	s := sender{from: from, to: to, conn: nc}
	space, reserved, err := g.locate(s)
	switch {
	case errors.Is(err, errElsewhere):
		return nil, g.checkPort(from)
	case err != nil:
		return nil, fmt.Errorf("finding the machine that calls from %v: %w", from, err)
	case g.TrustLocalUsers:
		return nil, nil
	case reserved:
		// A scan could deny nothing here. Mounts behind address translation have no socket to find,
		// and any other holder of such a port could pass for one by closing its socket.
		return nil, nil
	}
	return g.admitOwner(space, s)
}

// admitOwner decides by the user of a socket on this machine.
func (g *guard) admitOwner(space listen.Space, s sender) (rpc.Confine, error) {
	uid, err := g.owner(space, s)
	switch {
	case errors.Is(err, errUnmapped):
		g.explainUnmapped.Do(func() {
			g.log.Warn("callers outside this process's user namespace act as nobody, and so do all users of a mount "+
				"unless its port is below net.ipv4.ip_unprivileged_port_start; keep that setting at 1024", "from", s.from)
		})
		return g.confineTo(nobody, s.from.Addr()), nil
	case err != nil:
		return nil, fmt.Errorf("finding the user of this machine who calls from %v: %w; call this address directly, "+
			"without address translation, or as root from a port below net.ipv4.ip_unprivileged_port_start", s.from, err)
	case uid == 0, int(uid) == os.Geteuid(): // these can read the server's key anyway
		return nil, nil
	}
	return g.confineTo(uid, s.from.Addr()), nil
}

// errPort omits the port, so that the log takes a host's attempts for repetitions.
var errPort = &denials.Error{
	Reason: denials.Port,
	Why: "the source port is above 1023, so any account of that host may have opened it; mount as root, with the option resvport " +
		"and without NAT, or trust all accounts: start this front end with --no-reserved-ports or BFSD_RESERVED_PORTS=0",
}

func (g *guard) checkPort(from netip.AddrPort) error {
	if !g.AnyPort && from.Port() >= reservedEnd {
		return errPort
	}
	return nil
}

// locate returns the first namespace that has the sender's address, or errElsewhere, and whether
// the sender's port is reserved there.
func (g *guard) locate(s sender) (space listen.Space, reserved bool, err error) {
	if runtime.GOOS != "linux" {
		return "", false, errElsewhere
	}
	for _, space = range g.spaces {
		err = space.Do(func() (err error) {
			reserved, err = s.locate()
			return err
		})
		if !errors.Is(err, errElsewhere) {
			break
		}
	}
	return space, reserved, err
}

// owner is sender.owner in a namespace.
func (g *guard) owner(space listen.Space, s sender) (uid uint32, err error) {
	if s.conn != nil { // datagrams come one at a time, and must not wait for a flood of connections
		g.scans <- struct{}{}
		defer func() { <-g.scans }()
	}
	err = space.Do(func() (err error) {
		uid, err = s.owner()
		return err
	})
	return uid, err
}

func (g *guard) confineTo(uid uint32, host netip.Addr) rpc.Confine {
	// It is made once for the socket, because the calls that report it may succeed.
	namesOther := denials.Denial{
		Reason: denials.LocalUser,
		Host:   host.Unmap().String(),
		Why:    fmt.Sprintf("a program of user %d on this machine names another user, and acts as its own", uid),
	}
	return func(ctx context.Context, claimed rpc.Credential) (rpc.Credential, error) {
		if claimed.Flavor == rpc.AuthSys && claimed.UID != uid {
			g.denials.Report(namesOther)
		}
		gids, err := g.groups.Of(ctx, uid)
		return credential(uid, gids, claimed), err
	}
}

// credential returns that of a user with these groups, the main one first. Among them, the call
// chooses the main group, as after newgrp(1), and which ones count if they are too many.
func credential(uid uint32, gids []uint32, claimed rpc.Credential) rpc.Credential {
	c := rpc.Credential{Flavor: rpc.AuthSys, Stamp: claimed.Stamp, Machine: claimed.Machine, UID: uid, GID: nobody}
	if len(gids) == 0 {
		return c
	}
	c.GID = gids[0]
	if claimed.Flavor == rpc.AuthSys && slices.Contains(gids, claimed.GID) {
		c.GID = claimed.GID
	}
	for _, gid := range slices.Concat(claimed.GIDs, gids) {
		if len(c.GIDs) == groupsMax {
			break
		}
		if gid != c.GID && slices.Contains(gids, gid) && !slices.Contains(c.GIDs, gid) {
			c.GIDs = append(c.GIDs, gid)
		}
	}
	return c
}
