package worlds

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"

	"bfsd/internal/test/scrape"
	"bfsd/internal/test/tier"
	"bfsd/internal/test/world"
	"bfsd/nfs/nfs3"
)

// archiver makes the calls of tar c by NFS 4.2, as a kernel that has nothing in its own cache.
type archiver struct {
	*mount4
	w *world.World
}

var getSize = &nfsv4.NfsArgop4_OP_GETATTR{Opgetattr: nfsv4.Getattr4args{AttrRequest: []uint32{1 << nfsv4.FATTR4_SIZE}}}

// find returns the operation that names where some operations lead.
func (a archiver) find(ops ...op) *nfsv4.NfsArgop4_OP_PUTFH {
	res, err := a.call(a.w.Context(), append(ops, getSize, &nfsv4.NfsArgop4_OP_GETFH{})...)
	a.w.Must(err)
	handle := res[len(res)-1].(*nfsv4.NfsResop4_OP_GETFH).Opgetfh.(*nfsv4.Getfh4res_NFS4_OK).Resok4.Object
	return &nfsv4.NfsArgop4_OP_PUTFH{Opputfh: nfsv4.Putfh4args{Object: handle}}
}

// archive reads all files below a directory. Each must have its name as its contents.
func (a archiver) archive(dir *nfsv4.NfsArgop4_OP_PUTFH) (files int) {
	ctx := a.w.Context()
	access := &nfsv4.NfsArgop4_OP_ACCESS{Opaccess: nfsv4.Access4args{Access: 0x1f}}
	list := &nfsv4.NfsArgop4_OP_READDIR{Opreaddir: nfsv4.Readdir4args{Maxcount: 32 << 10, AttrRequest: getSize.Opgetattr.AttrRequest}}
	res, err := a.call(ctx, dir, access, getSize, list)
	a.w.Must(err)
	got := res[len(res)-1].(*nfsv4.NfsResop4_OP_READDIR).Opreaddir.(*nfsv4.Readdir4res_NFS4_OK).Resok4
	for e := got.Reply.Entries; e != nil; e = e.Nextentry {
		entry := a.find(dir, &nfsv4.NfsArgop4_OP_LOOKUP{Oplookup: nfsv4.Lookup4args{Objname: e.Name}})
		if e.Name[0] == 'd' {
			files += a.archive(entry)
			continue
		}
		f := &file4{session: a.session, owner: []byte("tar"), access: nfsv4.OPEN4_SHARE_ACCESS_READ, put: entry}
		res, err := a.call(ctx, entry, f.opening(existing, &nfsv4.OpenClaim4_CLAIM_FH{}), access, getSize)
		a.w.Must(err)
		f.state = stateIn(res[1])
		data, _, err := f.read(ctx, 4096)
		a.w.Must(err)
		if !bytes.Equal(data, []byte(e.Name)) {
			a.w.T.Fatalf("%s has %q", e.Name, data)
		}
		_, err = f.size(ctx)
		a.w.Must(err)
		a.w.Must(f.close(ctx))
		files++
	}
	return files
}

// A file costs its READ, and a directory two calls. The second time they cost nothing.
func TestATreeInASnapshotCostsAsFewCallsAsALiveOne(t *testing.T) {
	tier.Slow(t)
	const directories, each, all = 5, 20, 5 * 20
	world.Run(t, world.Options{Empty: true, Even: true}, func(t *testing.T, w *world.World) {
		ctx, open := w.Context(), nfs3.Sattr{Mode: new(uint32(0o755))}
		c, root := w.Gateways[0].Mount()
		top, err := c.Mkdir(ctx, root, "tree", open)
		w.Must(err)
		for d := range directories {
			dir, err := c.Mkdir(ctx, top.Object, fmt.Sprint("d", d), open)
			w.Must(err)
			for i := range each {
				name := fmt.Sprint("f", d, "-", i)
				_, err := c.WriteFile(ctx, dir.Object, name, []byte(name), 0o644)
				w.Must(err)
			}
		}
		l := &life{World: w}
		snapshot, err := l.newOperator().takeSnapshot(ctx, "")
		w.Must(err)
		old, a := ".snapshot/"+snapshot+"/tree", archiver{l.newMount4(w.Gateways[1]), w}
		calls := func() int {
			return int(scrape.Gather(t, w.Gateways[1].Metrics()).Value("bfsd_client_calls_started_total"))
		}
		const stranger = 1000
		for _, run := range []struct {
			name, path string
			uid        uint32
			most       int
		}{
			{"live", "tree", 0, all * 5 / 4},
			{"live again", "tree", 0, 5},
			{"snapshot", old, 0, all * 5 / 4},
			{"snapshot again", old, 0, 5},
			{"snapshot as a stranger", old, stranger, all / 4},
			{"the same again", old, stranger, 5},
		} {
			a.become(run.uid)
			dir := a.find(a.walk(run.path)...)
			before := calls()
			files := a.archive(dir)
			cost := calls() - before
			t.Logf("%s: %d calls for %d files", run.name, cost, files)
			if files != all || cost > run.most {
				t.Errorf("%s: want %d calls at most, for %d files", run.name, run.most, all)
			}
		}
		// The gateway's own change is recalled like another's.
		a.become(0)
		w.Must(a.chmod(ctx, "tree/d0/f0-0", 0o600))
		a.become(stranger)
		if _, err := a.readFile(ctx, old+"/d0/f0-0"); !refused(err, nfsv4.NFS4ERR_ACCESS) {
			t.Errorf("after a chmod the stranger gets %v", err)
		}
	})
}
