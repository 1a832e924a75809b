package worlds

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"

	"bfsd/internal/test/world"
	"bfsd/nfs/nfs3"
	"bfsd/nfs/xdr"
)

// mount4 speaks NFS 4.2, and outlasts restarts of its gateway. Each open file has its own owner.
type mount4 struct {
	*session
	home   string
	owners atomic.Int64
}

func (w *life) newMount4(g *world.Gateway) *mount4 {
	m := &mount4{session: newSession(g), home: w.layout.home}
	w.T.Cleanup(m.disconnect)
	_, err := m.call(w.Context(), m.walk("")...)
	w.Must(err)
	return m
}

func (m *mount4) String() string { return "NFS 4.2 at " + m.gateway.Name }

func (m *mount4) become(uid uint32) { m.uid = uid }

func (m *mount4) reorderings() int64 { return m.disorders.Load() }

// walk returns the operations that lead to a path, and then some more.
func (m *mount4) walk(to string, then ...op) []op {
	ops := []op{&nfsv4.NfsArgop4_OP_PUTROOTFH{}}
	for name := range strings.SplitSeq(path.Join(m.home, to), "/") {
		if name != "" {
			ops = append(ops, &nfsv4.NfsArgop4_OP_LOOKUP{Oplookup: nfsv4.Lookup4args{Objname: name}})
		}
	}
	return append(ops, then...)
}

// getMtime directly after READ or WRITE tells of the same moment: bfsd takes it from their results.
var getMtime = &nfsv4.NfsArgop4_OP_GETATTR{Opgetattr: nfsv4.Getattr4args{AttrRequest: []uint32{0, 1 << (nfsv4.FATTR4_TIME_MODIFY - 32)}}}

// mtimeIn returns what getMtime has got as a call's last operation.
func mtimeIn(res []result) (stamp, error) {
	got := res[len(res)-1].(*nfsv4.NfsResop4_OP_GETATTR).Opgetattr.(*nfsv4.Getattr4res_NFS4_OK)
	d := xdr.NewDecoder(got.Resok4.ObjAttributes.AttrVals)
	mtime := nfs3.Time{Sec: uint32(d.Uint64()), Nsec: d.Uint32()}
	return stampOf(mtime), d.Finish()
}

func (m *mount4) list(ctx context.Context, dir string) (map[string]int, error) {
	sizes := map[string]int{}
	args := nfsv4.Readdir4args{Maxcount: 1500, AttrRequest: []uint32{1 << nfsv4.FATTR4_SIZE}} // two calls for most directories
	for {
		res, err := m.call(ctx, m.walk(dir, &nfsv4.NfsArgop4_OP_READDIR{Opreaddir: args})...)
		if err != nil {
			return nil, err
		}
		got := res[len(res)-1].(*nfsv4.NfsResop4_OP_READDIR).Opreaddir.(*nfsv4.Readdir4res_NFS4_OK).Resok4
		for e := got.Reply.Entries; e != nil; e = e.Nextentry {
			sizes[e.Name] += int(xdr.NewDecoder(e.Attrs.AttrVals).Uint64())
			args.Cookie, args.Cookieverf = e.Cookie, got.Cookieverf
		}
		if got.Reply.Eof || got.Reply.Entries == nil {
			return sizes, nil
		}
	}
}

func (m *mount4) readFile(ctx context.Context, path string) ([]byte, error) {
	const longest = 512 << 10 // more than any aged file
	f, _, err := m.openPath(ctx, path, nfsv4.OPEN4_SHARE_ACCESS_READ, existing)
	if err != nil {
		return nil, err
	}
	data, _, err := f.read(ctx, longest)
	return data, errors.Join(err, f.close(ctx))
}

// copy has the server copy into a new file, which gets its name afterwards.
func (m *mount4) copy(ctx context.Context, from string, content []byte, dir, name string) error {
	source, _, err := m.openPath(ctx, from, nfsv4.OPEN4_SHARE_ACCESS_READ, existing)
	if err != nil {
		return err
	}
	part := name + ".part"
	target, _, err := m.openPath(ctx, path.Join(dir, part), nfsv4.OPEN4_SHARE_ACCESS_WRITE, exclusively)
	if err != nil {
		return err
	}
	if err := errors.Join(target.copyFrom(ctx, source, uint64(len(content))), target.close(ctx), source.close(ctx)); err != nil {
		return err
	}
	return m.rename(ctx, dir, part, dir, name)
}

func (m *mount4) create(ctx context.Context, dir, name string, mode uint32) (nfs3.FH, error) {
	how := &nfsv4.Openflag4_OPEN4_CREATE{How: &nfsv4.Createhow4_GUARDED4{Createattrs: withMode(mode)}}
	f, _, err := m.openPath(ctx, path.Join(dir, name), nfsv4.OPEN4_SHARE_ACCESS_WRITE, how)
	if err != nil {
		return nil, err
	}
	return f.put.Opputfh.Object, f.close(ctx) // both versions have the same handles
}

func withMode(mode uint32) nfsv4.Fattr4 {
	return nfsv4.Fattr4{Attrmask: []uint32{0, 1 << (nfsv4.FATTR4_MODE - 32)}, AttrVals: binary.BigEndian.AppendUint32(nil, mode)}
}

func (m *mount4) chmod(ctx context.Context, path string, mode uint32) error {
	_, err := m.call(ctx, m.walk(path, &nfsv4.NfsArgop4_OP_SETATTR{Opsetattr: nfsv4.Setattr4args{ObjAttributes: withMode(mode)}})...)
	return err
}

func (m *mount4) rename(ctx context.Context, fromDir, fromName, dir, name string) error {
	return m.between(ctx, fromDir, dir, &nfsv4.NfsArgop4_OP_RENAME{Oprename: nfsv4.Rename4args{Oldname: fromName, Newname: name}})
}

func (m *mount4) link(ctx context.Context, from, dir, name string) error {
	return m.between(ctx, from, dir, &nfsv4.NfsArgop4_OP_LINK{Oplink: nfsv4.Link4args{Newname: name}})
}

// between calls an operation that takes the saved handle and the current one.
func (m *mount4) between(ctx context.Context, saved, current string, change op) error {
	_, err := m.call(ctx, slices.Concat(m.walk(saved, &nfsv4.NfsArgop4_OP_SAVEFH{}), m.walk(current, change))...)
	return err
}

func (m *mount4) remove(ctx context.Context, dir, name string) error {
	_, err := m.call(ctx, m.walk(dir, &nfsv4.NfsArgop4_OP_REMOVE{Opremove: nfsv4.Remove4args{Target: name}})...)
	return err
}

func (m *mount4) open(ctx context.Context, r register) (openFile, stamp, error) {
	return m.openPath(ctx, r.name, nfsv4.OPEN4_SHARE_ACCESS_BOTH, existing)
}

// How a file is opened. Linux makes O_EXCL a guarded creation if the session persists.
var (
	existing    = &nfsv4.Openflag4_default{Opentype: nfsv4.OPEN4_NOCREATE}
	exclusively = &nfsv4.Openflag4_OPEN4_CREATE{How: &nfsv4.Createhow4_GUARDED4{}}
)

func (m *mount4) openPath(ctx context.Context, at string, access uint32, how nfsv4.Openflag4) (f *file4, changed stamp, err error) {
	f = &file4{session: m.session, owner: fmt.Append(nil, m.owners.Add(1)), access: access}
	dir, name := path.Split(at)
	err = m.inSlot(ctx, func(l *slot) error {
		open := f.opening(how, &nfsv4.OpenClaim4_CLAIM_NULL{File: name})
		res, err := m.sequence(ctx, l, m.walk(dir, open, &nfsv4.NfsArgop4_OP_GETFH{}, getMtime)...)
		if err != nil {
			return err
		}
		f.state = stateIn(res[len(res)-3])
		handle := res[len(res)-2].(*nfsv4.NfsResop4_OP_GETFH).Opgetfh.(*nfsv4.Getfh4res_NFS4_OK).Resok4.Object
		f.put = &nfsv4.NfsArgop4_OP_PUTFH{Opputfh: nfsv4.Putfh4args{Object: handle}}
		m.mu.Lock()
		defer m.mu.Unlock()
		m.files = append(m.files, f)
		changed, err = mtimeIn(res)
		return err
	})
	return f, changed, err
}

// file4 is an open file of a mount4.
type file4 struct {
	session *session
	owner   []byte
	access  uint32
	put     *nfsv4.NfsArgop4_OP_PUTFH // with its handle
	state   nfsv4.Stateid4            // a recovery changes it, so read it only in a slot
	lock    *heldLock                 // the same; nil: none
}

func (f *file4) opening(how nfsv4.Openflag4, claim nfsv4.OpenClaim4) op {
	return &nfsv4.NfsArgop4_OP_OPEN{Opopen: nfsv4.Open4args{
		ShareAccess: f.access, Owner: nfsv4.StateOwner4{Clientid: f.session.clientID, Owner: f.owner}, Openhow: how, Claim: claim,
	}}
}

func stateIn(open result) nfsv4.Stateid4 {
	return open.(*nfsv4.NfsResop4_OP_OPEN).Opopen.(*nfsv4.Open4res_NFS4_OK).Resok4.Stateid
}

func (f *file4) reopen(ctx context.Context, l *slot, claim nfsv4.OpenClaim4) error {
	return whileDelayed(ctx, func() error {
		res, err := f.session.sequence(ctx, l, f.put, f.opening(existing, claim))
		if err == nil {
			f.state = stateIn(res[1])
		}
		return err
	})
}

func (f *file4) read(ctx context.Context, size int) (data []byte, changed stamp, err error) {
	return f.readAt(ctx, 0, size)
}

func (f *file4) readAt(ctx context.Context, offset, size int) (data []byte, changed stamp, err error) {
	err = f.session.inSlot(ctx, func(l *slot) error {
		read := &nfsv4.NfsArgop4_OP_READ{Opread: nfsv4.Read4args{Stateid: f.state, Offset: uint64(offset), Count: uint32(size)}}
		res, err := f.session.sequence(ctx, l, f.put, read, getMtime)
		if err != nil {
			return err
		}
		data = res[1].(*nfsv4.NfsResop4_OP_READ).Opread.(*nfsv4.Read4res_NFS4_OK).Resok4.Data
		changed, err = mtimeIn(res)
		return err
	})
	return data, changed, err
}

func (f *file4) write(ctx context.Context, data []byte) (before, after stamp, err error) {
	count, after, err := f.writeUnstable(ctx, 0, data)
	if err == nil && count != len(data) {
		err = fmt.Errorf("a write of %d bytes gets the count %d", len(data), count)
	}
	return untold, after, err
}

func (f *file4) writeAt(ctx context.Context, offset int, data []byte) (int, error) {
	count, _, err := f.writeUnstable(ctx, offset, data)
	return count, err
}

// writeUnstable asks for no stability, like a write from the page cache. bfsd must promise it anyway.
func (f *file4) writeUnstable(ctx context.Context, offset int, data []byte) (count int, after stamp, err error) {
	err = f.session.inSlot(ctx, func(l *slot) error {
		write := &nfsv4.NfsArgop4_OP_WRITE{Opwrite: nfsv4.Write4args{Stateid: f.state, Offset: uint64(offset), Stable: nfsv4.UNSTABLE4, Data: data}}
		res, err := f.session.sequence(ctx, l, f.put, write, getMtime)
		if err != nil {
			return err
		}
		got := res[1].(*nfsv4.NfsResop4_OP_WRITE).Opwrite.(*nfsv4.Write4res_NFS4_OK).Resok4
		if got.Committed != nfsv4.FILE_SYNC4 {
			return fmt.Errorf("a write of %d bytes gets %+v", len(data), got)
		}
		count = int(got.Count)
		after, err = mtimeIn(res)
		return err
	})
	return count, after, err
}

func (f *file4) size(ctx context.Context) (int, error) {
	ask := &nfsv4.NfsArgop4_OP_GETATTR{Opgetattr: nfsv4.Getattr4args{AttrRequest: []uint32{1 << nfsv4.FATTR4_SIZE}}}
	res, err := f.session.call(ctx, f.put, ask)
	if err != nil {
		return 0, err
	}
	got := res[1].(*nfsv4.NfsResop4_OP_GETATTR).Opgetattr.(*nfsv4.Getattr4res_NFS4_OK)
	return int(xdr.NewDecoder(got.Resok4.ObjAttributes.AttrVals).Uint64()), nil
}

func (f *file4) truncate(ctx context.Context) error {
	empty := nfsv4.Fattr4{Attrmask: []uint32{1 << nfsv4.FATTR4_SIZE}, AttrVals: make([]byte, 8)}
	return f.session.inSlot(ctx, func(l *slot) error {
		_, err := f.session.sequence(ctx, l, f.put, &nfsv4.NfsArgop4_OP_SETATTR{Opsetattr: nfsv4.Setattr4args{Stateid: f.state, ObjAttributes: empty}})
		return err
	})
}

// copyFrom copies the beginning of a file. The server may copy less than it is asked for.
func (f *file4) copyFrom(ctx context.Context, source *file4, size uint64) (err error) {
	for done := uint64(0); done < size && err == nil; {
		err = f.session.inSlot(ctx, func(l *slot) error {
			res, err := f.session.sequence(ctx, l, source.put, &nfsv4.NfsArgop4_OP_SAVEFH{}, f.put, &nfsv4.NfsArgop4_OP_COPY{Opcopy: nfsv4.Copy4args{
				CaSrcStateid: source.state, CaDstStateid: f.state, CaSrcOffset: done, CaDstOffset: done, CaCount: size - done, CaSynchronous: true,
			}})
			if err != nil {
				return err
			}
			count := res[3].(*nfsv4.NfsResop4_OP_COPY).Opcopy.(*nfsv4.Copy4res_NFS4_OK).CrResok4.CrResponse.WrCount
			if count == 0 {
				return fmt.Errorf("the copy ends after %d bytes of %d", done, size)
			}
			done += count
			return nil
		})
	}
	return err
}

func (f *file4) close(ctx context.Context) error {
	s := f.session
	return s.inSlot(ctx, func(l *slot) error {
		if _, err := s.sequence(ctx, l, f.put, &nfsv4.NfsArgop4_OP_CLOSE{Opclose: nfsv4.Close4args{OpenStateid: f.state}}); err != nil {
			return err
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.files = slices.DeleteFunc(s.files, func(open *file4) bool { return open == f })
		return nil
	})
}
