package lock

import (
	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/inodes"
)

// From LevelLocks on, the address of the server that a process calls is part of the owner of its
// locks. Two cases remain in which it is not known:
//
//   - Locks from the time of level 1 have no server.
//   - The address changes if a client's calls go through an address translation that picks another
//     front end.
//
// So a process owns the locks without a server that have its number. It can also give up those that
// it seems to have through another server, if it has none through this one.

// ownerFor returns the owner of a wanted lock as the locks and requests on the file name it.
func ownerFor(s *inodes.State, o lockOwner, file func() *fileLocks) lockOwner {
	o = identity(s, o)
	if s.FeatureLevel < fsop.LevelLocks || o.client == 0 || file().has(o) {
		return o
	}
	return file().ownerAmong(o, func(server string) match {
		switch {
		case server == "":
			return likely
		case o.server == "":
			return possible
		}
		return another
	})
}

// ownerBy is ownerFor for an operation that has only the checksum of the server's address. With
// givesUp the process may have called another server before.
func ownerBy(s *inodes.State, sum uint32, givesUp bool, o lockOwner, file func() *fileLocks) lockOwner {
	o = identity(s, o)
	if s.FeatureLevel < fsop.LevelLocks || o.client == 0 {
		return o
	}
	return file().ownerAmong(o, func(server string) match {
		switch {
		case server == "":
			return likely
		case fsop.ServerSum(server) == sum:
			return certain
		case givesUp || sum == 0:
			return possible
		}
		return another
	})
}

// match says whether the process with a number is the one that calls, given the server of its
// locks.
type match uint8

const (
	another match = iota
	possible
	likely
	certain
)

// ownerAmong returns the best match for an owner among those with locks or requests. Of equal ones
// it returns the one whose server comes first in the alphabet. If there is none, it returns the
// owner itself.
func (f *fileLocks) ownerAmong(o lockOwner, of func(server string) match) lockOwner {
	found, best := o, another
	look := func(x lockOwner) {
		if x.client != o.client || x.svid != o.svid || x.cover {
			return
		}
		if m := of(x.server); m > best || m == best && m != another && x.server < found.server {
			found, best = x, m
		}
	}
	for _, h := range f.held.all {
		look(h.owner)
	}
	for _, r := range f.requests.all {
		look(r.owner)
	}
	return found
}

// has reports whether an owner has locks or requests.
func (f *fileLocks) has(owner lockOwner) bool {
	return len(f.held.of(owner))+len(f.requests.of(owner)) > 0
}

// identity returns what distinguishes an owner from others: everything but its handle, or at level 1
// everything but the server.
func identity(s *inodes.State, o lockOwner) lockOwner {
	if s.FeatureLevel >= fsop.LevelLocks {
		o.oh = ""
	} else {
		o.server = ""
	}
	return o
}
