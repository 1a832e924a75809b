package lock

import (
	"cmp"
	"encoding/binary"
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/export"
	"bfsd/fsstate/internal/inodes"
)

// From LevelLocks on, a client in the table is one life of a machine, from one restart to the next,
// identified by its NSM state number. A call from a newer life does not prove that an earlier one
// is over, because two machines behind one address may have the same name. The records of an
// earlier life are removed when the machine reports that it has restarted (LockRelease), or when
// nobody has heard from that life for long enough.

// LivesMax is the maximum number of lives with one name. When there is another, the life that was
// silent for longest is taken to be over. If the front end may not decide that, the call counts as
// the last life's.
const LivesMax = 8

// lives returns the clients with a name, in the order in which they entered the table. At level 1
// there is at most one.
func (v View) lives(machine string, name *fsop.LockClient) []lockClient {
	var all []lockClient
	b, _ := v.Get(nameKey(v.State, machine, name))
	for ; len(b) >= 8; b = b[8:] {
		var c lockClient
		if v.lockClient(binary.BigEndian.Uint64(b), &c) && (c.machine == machine || roams(v.State, name.Name)) && c.client == *name {
			all = append(all, c)
		}
	}
	return all
}

// lifeOf returns the life with an NSM state, else the last one whose state is unknown. For a call
// without a state it returns the last life. Nil if there is none.
func lifeOf(s *inodes.State, lives []lockClient, state uint32) *lockClient {
	var unknown *lockClient
	for i := range lives {
		c := &lives[len(lives)-1-i]
		if state == 0 || c.state == state || s.FeatureLevel < fsop.LevelLocks {
			return c
		}
		if c.state == 0 && unknown == nil {
			unknown = c
		}
	}
	if unknown == nil && len(lives) >= LivesMax {
		return &lives[len(lives)-1]
	}
	return unknown
}

// lastLifeWith returns the last life that satisfies a condition, else the last one. It is for calls
// without an NSM state.
func lastLifeWith(lives []lockClient, has func(client uint64) bool) *lockClient {
	for i := range lives {
		if c := &lives[len(lives)-1-i]; len(lives) == 1 || has(c.number) {
			return c
		}
	}
	if len(lives) == 0 {
		return nil
	}
	return &lives[len(lives)-1]
}

// clientOf returns the number of a calling client, 0 if it is not in the table, and records that it
// is alive. state is its NSM state, or 0.
func (l *locking) clientOf(machine string, name *fsop.LockClient, state uint32) uint64 {
	if leases(l.state, name.Name) {
		state = 0
	}
	lives := l.view().lives(machine, name)
	if state != 0 && len(lives) >= LivesMax && !slices.ContainsFunc(lives, func(c lockClient) bool { return c.state == state }) {
		l.dropServed(slices.MinFunc(lives, func(a, b lockClient) int { return cmp.Compare(a.seen, b.seen) }).number)
		lives = l.view().lives(machine, name)
	}
	c := lifeOf(l.state, lives, state)
	if c == nil {
		return 0
	}
	if l.state.FeatureLevel < fsop.LevelLocks && l.endsFormerLife(c, state) {
		return 0
	}
	l.markSeen(c, state)
	return c.number
}

// endsFormerLife applies the rule of level 1: a newer state than before ends what the client held.
//
// An older state changes nothing, because the call was delayed, or the client has lost count. Nor
// does a newer one if the client has locks on files that the front end does not serve, and so
// cannot speak for.
func (l *locking) endsFormerLife(c *lockClient, state uint32) bool {
	if state == 0 || c.state == 0 || !newerState(state, c.state) {
		return false
	}
	files, whole := l.view().servedFiles(l.via, c.number)
	if whole {
		l.drop(c.number, files)
	}
	return whole
}

// markSeen records that a client is alive, and its state if that was unknown.
func (l *locking) markSeen(c *lockClient, state uint32) {
	fresh, grain := c.state == 0 && state != 0, SeenGrain
	if fresh {
		c.state = state
	}
	if leases(l.state, c.client.Name) {
		grain = lockLeaseGrain
	}
	if fresh || l.now-c.seen >= grain {
		c.seen = l.now
		c.put(l.Table)
	}
}

// ownerOf is clientOf for an owner that gives up what it has on a file.
func (l *locking) ownerOf(op *fsop.Op, o *fsop.LockOwner, ino uint64) lockOwner {
	owner, file := lockOwner{svid: o.SVID, oh: o.OH}, func() *fileLocks { return l.file(ino) }
	if c := lifeOfOwner(l.state, l.view().lives(op.Machine, &o.Client), op.Caller, owner, file); c != nil {
		l.markSeen(c, 0)
		owner.client = c.number
	}
	return ownerBy(l.state, op.Caller, true, owner, file)
}

// lockOwner returns a LockOwner as the table has it for a file. Its client is 0 if the table has
// none of that name.
func (v View) lockOwner(op *fsop.Op, o *fsop.LockOwner, ino uint64) lockOwner {
	owner := lockOwner{svid: o.SVID, oh: o.OH}
	if c := lifeOfOwner(v.State, v.lives(op.Machine, &o.Client), op.Caller, owner, func() *fileLocks { return v.fileLocks(ino) }); c != nil {
		owner.client = c.number
	}
	return ownerBy(v.State, op.Caller, false, owner, func() *fileLocks { return v.fileLocksOf(ino, owner.client, owner.svid) })
}

// lifeOfOwner returns the last life in which an owner has locks or requests on a file.
func lifeOfOwner(s *inodes.State, lives []lockClient, sum uint32, o lockOwner, file func() *fileLocks) *lockClient {
	return lastLifeWith(lives, func(client uint64) bool {
		o.client = client
		return file().has(ownerBy(s, sum, false, o, file))
	})
}

// enroll returns the number of a client, and adds it to the table if necessary. The caller must
// then add a record.
func (l *locking) enroll(machine string, name *fsop.LockClient, state uint32) uint64 {
	leases := leases(l.state, name.Name)
	if leases {
		state = 0
	}
	if c := lifeOf(l.state, l.view().lives(machine, name), state); c != nil {
		return c.number
	}
	if leases {
		state = hearer(l.via)
	}
	t := l.view().lockTotals()
	c := lockClient{number: t.nextClient, machine: machine, client: *name, state: state, seen: l.now}
	t.nextClient++
	l.putLockTotals(t)
	c.put(l.Table)
	l.listName(&c)
	return c.number
}

// forget removes a client without records from the table.
func (l *locking) forget(c *lockClient) {
	l.tree.Delete(lockClientKey(c.number))
	key := nameKey(l.state, c.machine, &c.client)
	numbers, _ := l.tree.Get(key)
	var left []byte
	for ; len(numbers) >= 8; numbers = numbers[8:] {
		if binary.BigEndian.Uint64(numbers) != c.number {
			left = append(left, numbers[:8]...)
		}
	}
	if len(left) == 0 {
		l.tree.Delete(key)
		return
	}
	l.tree.Put(key, left)
}

// Release ends what a restarted client held, but only on files that the calling front end serves:
// it may be anybody's, and lie.
func (table *Table) Release(via fsop.FrontEnd, op *fsop.Op, a *fsop.LockRelease, now fsop.Time) *fsop.LockResult {
	l := locking{Table: table, via: via, now: now}
	var over *lockClient                         // the last life before the new one: machines with the same name do not speak for each other
	leases := leases(table.state, a.Client.Name) // and has no state number
	for _, c := range table.view().lives(op.Machine, &a.Client) {
		if a.All {
			l.dropServed(c.number)
		} else if !leases && (c.state == 0 || newerState(a.State, c.state)) && (over == nil || newerState(c.state, over.state)) {
			over = &c
		}
	}
	if over != nil {
		l.dropServed(over.number)
	}
	return l.result(fsop.OK)
}

// dropServed removes a client's records on files that the front end serves.
func (l *locking) dropServed(client uint64) {
	files, _ := l.view().servedFiles(l.via, client)
	l.drop(client, files)
}

// Lives answers fsop.LockLives.
func (v View) Lives(via fsop.FrontEnd, a *fsop.LockLives) *fsop.LockLivesResult {
	r := &fsop.LockLivesResult{}
	r.More = v.servedClients(via, a.After, func(c *lockClient) {
		lives := v.lives(c.machine, &c.client)
		life := fsop.LockLife{LockClientInfo: v.lockClientInfo(c), Name: c.client.Name, State: c.state}
		life.Last = len(lives) == 0 || lives[len(lives)-1].number == c.number
		if leases(v.State, life.Name) {
			life.State, life.Last = 0, c.state == hearer(via)
		}
		r.Lives = append(r.Lives, life)
	})
	return r
}

// MayFree reports whether an operation gives up locks that a machine took before the export was
// withdrawn from it. Otherwise they would stay. The front end must still serve the file, or it
// could speak for any machine.
func (v View) MayFree(who export.Caller, op *fsop.Op) bool {
	var object fsop.Handle
	var client *fsop.LockClient
	switch a := op.Args.(type) {
	case *fsop.Unlock:
		object, client = a.Object, &a.Owner.Client
	case *fsop.LockCancel:
		object, client = a.Object, &a.Owner.Client
	case *fsop.Unshare:
		object, client = a.Object, &a.Owner.Client
	default:
		return false
	}
	var n inodes.Inode
	return v.State.FeatureLevel >= fsop.LevelLocks && v.Load(object, &n) == fsop.OK && export.ServedBy(v.View, who.Via, &n) &&
		slices.ContainsFunc(v.lives(op.Machine, client), func(c lockClient) bool {
			_, has := v.Get(IndexKey(c.number, n.Ino))
			return has && c.machine == op.Machine
		})
}
