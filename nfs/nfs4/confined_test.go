package nfs4_test

import (
	"context"
	"log/slog"
	"net"
	"net/netip"
	"testing"

	"github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"

	"bfsd/nfs"
	"bfsd/nfs/nfstest"
	"bfsd/nfs/rpc"
)

// A program of an ordinary user has the kernel's address, and may learn its name and its ids.
func TestAConfinedUserCannotActForTheKernelsClient(t *testing.T) {
	confined := make(chan bool, 1) // for the next connection
	front := func(name string) string {
		s := nfs.NewServer(fresh(), nfs.Config{Log: slog.New(slog.DiscardHandler), Locks: &nfs.LockConfig{Front: name}})
		s.SetGuard(func(_, _ netip.AddrPort, _ net.Conn) (rpc.Confine, error) {
			if <-confined {
				return func(_ context.Context, c rpc.Credential) (rpc.Credential, error) { return c, nil }, nil
			}
			return nil, nil
		})
		return nfstest.Serve(t, s)
	}
	server := front("one")
	confined <- false
	kernel := mount(t, server)

	confined <- true
	program := dial(t, server, "127.0.0.1")
	program.verifier++ // as if the machine had restarted
	program.introduce()
	program.do(okay, &nfsv4.NfsArgop4_OP_PUTROOTFH{})

	program.id, program.session, program.sequence = kernel.id, kernel.session, kernel.sequence
	program.call(nfsv4.NFS4ERR_BADSESSION, program.next())
	program.call(nfsv4.NFS4ERR_STALE_CLIENTID, program.sessionArgs(2, channel(1<<20)))
	program.call(nfsv4.NFS4ERR_BADSESSION, &nfsv4.NfsArgop4_OP_DESTROY_SESSION{OpdestroySession: nfsv4.DestroySession4args{DsaSessionid: kernel.session}})
	kernel.do(okay, &nfsv4.NfsArgop4_OP_PUTROOTFH{})

	confined <- true
	program = program.through(front("two"))
	program.call(nfsv4.NFS4ERR_BADSESSION, program.next())
}
