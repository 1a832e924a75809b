package worlds

import (
	"math"
	"testing"
	"time"

	"github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"

	"bfsd/internal/test/tier"
	"bfsd/internal/test/world"
	"bfsd/nfs/nlm"
	"bfsd/nfs/rpc"
	"bfsd/nfs/xdr"
)

// An idle lock or removed file must cost a whole cluster no more than its renewals.
func TestAnIdleClientCostsAFewBatchesAMinute(t *testing.T) {
	tier.Long(t)
	for name, c := range map[string]struct {
		minutes int // enough for some renewals
		keep    func(idler)
	}{
		"a lock by version 4": {3, idler.lockByVersion4},
		"a lock by version 3": {16, func(u idler) {
			u.lockByVersion4()
			u.w.Must(u.file.close(u.w.Context()))
			u.lockByVersion3()
		}},
		"a removed file": {3, func(u idler) { u.w.Must(u.mount.remove(u.w.Context(), "", "f")) }},
	} {
		t.Run(name, func(t *testing.T) {
			world.Run(t, world.Options{Gateways: []string{"a"}, Empty: true, Even: true}, func(t *testing.T, w *world.World) {
				mount := &mount4{session: newSession(w.Gateways[0])}
				defer mount.disconnect()
				file, _, err := mount.openPath(w.Context(), "f", nfsv4.OPEN4_SHARE_ACCESS_BOTH, exclusively)
				w.Must(err)
				user := idler{w, mount, file}
				c.keep(user)
				user.rest(30 * time.Second) // for the checkpoint of these changes
				before := w.AwaitEqual()
				user.rest(time.Duration(c.minutes) * time.Minute)
				after := w.AwaitEqual()
				batches := int(after.Executed - before.Executed)
				t.Logf("%d batches and %d bytes written in %d minutes", batches, after.Disk.WrittenBytes-before.Disk.WrittenBytes, c.minutes)
				if batches == 0 || batches > 4*c.minutes {
					t.Errorf("%d batches in %d minutes, want some, and at most 4 a minute", batches, c.minutes)
				}
			})
		})
	}
}

// idler is a client with one file.
type idler struct {
	w     *world.World
	mount *mount4
	file  *file4
}

// rest lets time pass in which the client only renews its lease.
func (u idler) rest(d time.Duration) {
	const renewal = 30 * time.Second
	for range d / renewal {
		time.Sleep(renewal)
		_, err := u.mount.call(u.w.Context())
		u.w.Must(err)
	}
}

func (u idler) lockByVersion4() {
	owner := nfsv4.OpenToLockOwner4{OpenStateid: u.file.state, LockOwner: nfsv4.StateOwner4{Clientid: u.mount.clientID, Owner: []byte("o")}}
	args := nfsv4.Lock4args{Locktype: nfsv4.WRITE_LT, Length: math.MaxUint64, Locker: &nfsv4.Locker4_TRUE{OpenOwner: owner}}
	_, err := u.mount.call(u.w.Context(), u.file.put, &nfsv4.NfsArgop4_OP_LOCK{Oplock: args})
	u.w.Must(err)
}

func (u idler) lockByVersion3() {
	args := nlm.LockArgs{Exclusive: true, Lock: nlm.Lock{Caller: "laptop", FH: u.file.put.Opputfh.Object, SVID: 1}, State: 1}
	call := rpc.Call{Prog: nlm.Program, Vers: nlm.Version, Proc: uint32(nlm.ProcLock), Cred: rpc.Credential{Flavor: rpc.AuthSys}}
	reply, err := u.mount.current().Call(u.w.Context(), call, args.Encode)
	u.w.Must(err)
	var res nlm.Res
	d := xdr.NewDecoder(reply)
	res.Decode(d)
	u.w.Must(d.Finish())
	if res.Status != nlm.Granted {
		u.w.T.Fatalf("the lock gets %v", res.Status)
	}
}
