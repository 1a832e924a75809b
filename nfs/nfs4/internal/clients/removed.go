package clients

import (
	"context"
	"maps"
	"reflect"
	"slices"
	"time"

	"bfsd/fsstate/fsop"
	"bfsd/nfs/rpc"
)

// The file system keeps a file for fsop.RemovedFor after its last name has gone, under another
// handle. This front end uses that handle for the clients that have the file open, and renews it.
// They never see it. For everybody else the file is stale, and so it is for a new OPEN: that makes
// a client look the name up again, and find the file that has replaced it.

// keepPause is the least time between two renewals for a client, and the age from which an open is
// renewed. The client's own calls start them, so they end with its lease. The first one comes
// within two pauses and a lease, which is less than fsop.RemovedFor.
const keepPause = 30 * time.Second

// objectsOf returns the handles in arguments, with the source of a copy; unused ones are nil.
func objectsOf(args fsop.Args) [2]*fsop.Handle {
	if a, copies := args.(*fsop.CopyRange); copies {
		return [2]*fsop.Handle{&a.To, &a.From}
	}
	return fsop.ObjectsOf(args)
}

// removedSet says which of an operation's objects are removed files.
type removedSet [2]bool

// apply returns the arguments with the handles of removed files. It copies them, because a backend
// may keep what it was given.
func (set removedSet) apply(args fsop.Args) fsop.Args {
	if set == (removedSet{}) {
		return args
	}
	changed := fsop.NewArgs(args.Kind())
	reflect.ValueOf(changed).Elem().Set(reflect.ValueOf(args).Elem())
	for i, h := range objectsOf(changed) {
		if set[i] {
			*h = h.Removed()
		}
	}
	return changed
}

// execute is executeOnce, and follows open files beyond their removal.
func (c *Call) execute(f Fence, args fsop.Args) (fsop.Result, Status) {
	if c.session == nil || c.OpensAnew || args.Kind() == fsop.KindLink {
		return c.executeOnce(f, args)
	}
	var set removedSet
	if c.session.client.hasRemoved && !c.Repeated { // an earlier copy may have come before the removal
		_, set = c.opened(args)
	}
	res, result := c.executeOnce(f, set.apply(args))
	for i := 0; result == ErrStale && i < len(set); i++ { // each object may go in turn
		found, known := c.findRemoved(args)
		if !known {
			c.Drop = c.Drop || !args.Kind().ReadOnly() // another copy of the call may have been executed
			return res, ErrDelay
		}
		if found == set {
			break
		}
		set = found
		res, result = c.executeOnce(f, set.apply(args))
	}
	return res, result
}

// opened says which of an operation's objects the client may have open, and which of these are
// known to be removed. This front end has no record of an open before the client has reclaimed it.
func (c *Call) opened(args fsop.Args) (open [2]bool, removed removedSet) {
	cl := c.session.client
	for i, h := range objectsOf(args) {
		if h == nil || h.InSnapshot() {
			continue
		}
		open[i] = c.unrecorded || cl.reclaims == reclaimsAgain
		for _, f := range c.reg.opens.on(h.Ino) {
			if f.client == cl && f.file == *h {
				open[i], removed[i] = true, removed[i] || f.removed
			}
		}
	}
	return open, removed
}

// findRemoved asks which open files of an operation are removed and still exist, and remembers it.
// A restore from a snapshot can bring one back.
func (c *Call) findRemoved(args fsop.Args) (set removedSet, known bool) {
	cl := c.session.client
	open, _ := c.opened(args)
	for i, h := range objectsOf(args) {
		if !open[i] {
			continue
		}
		_, result := c.executeOnce(Fence{}, &fsop.GetAttr{Object: h.Removed()})
		if result == ErrDelay {
			return set, false
		}
		set[i] = result != ErrStale
		cl.hasRemoved = cl.hasRemoved || set[i]
		for _, f := range c.reg.opens.on(h.Ino) {
			if f.file == *h {
				f.removed = set[i]
			}
		}
	}
	return set, true
}

// askOpen is ask for a query about one file that a client has open.
func (r *Registry) askOpen(ctx context.Context, call *rpc.Call, args fsop.Args) Status {
	_, result := ask[fsop.Result](ctx, r, call, args)
	if result == ErrStale {
		_, result = ask[fsop.Result](ctx, r, call, removedSet{true}.apply(args))
	}
	return result
}

// keepOpenFiles starts a renewal of the client's open files, if one is due.
func (c *Call) keepOpenFiles() {
	r, cl, conn := c.reg, c.session.client, c.call.Origin.Back()
	if cl.keeping || cl.heard.Sub(cl.kept) < keepPause || !conn.Open() {
		return
	}
	cl.kept = cl.heard
	files := make(map[fsop.Handle]bool)
	for _, f := range cl.opens {
		if cl.heard.Sub(f.since) >= keepPause && !f.file.InSnapshot() {
			files[f.file] = true
		}
	}
	if cl.keeping = len(files) > 0; !cl.keeping {
		return
	}
	call := &rpc.Call{Cred: c.call.Cred, Peer: c.call.Peer, Origin: c.call.Origin}
	go func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		answered := r.keepRemoved(conn.Context(), call, slices.Collect(maps.Keys(files)))
		if cl.keeping = false; !answered {
			cl.kept = time.Time{}
		}
	}()
}

// keepRemoved renews those of the files that are removed. Only these cost an agreement.
func (r *Registry) keepRemoved(ctx context.Context, call *rpc.Call, files []fsop.Handle) (answered bool) {
	for some := range slices.Chunk(files, fsop.RemovedMax) {
		found, result := ask[*fsop.RemovedResult](ctx, r, call, &fsop.FindRemoved{Objects: some})
		if len(found.Objects) > 0 {
			_, result = ask[*fsop.RemovedResult](ctx, r, call, &fsop.KeepRemoved{Objects: found.Objects})
		}
		if result == ErrDelay {
			return false
		}
	}
	return true
}
