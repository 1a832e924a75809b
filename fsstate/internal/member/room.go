package member

import (
	"encoding/binary"
	"slices"

	"bfsd/fsstate/fsop"
	"bfsd/fsstate/internal/layout"
	"bfsd/internal/base/tree"
)

func roomKey(replica fsop.FrontEnd) tree.Key {
	return tree.Key{Hi: layout.RoomTag, Lo: uint64(replica)}
}

const roomLen = 8 // of a vote

// VoteRoom executes fsop.VoteRoom.
func (t *Table) VoteRoom(via fsop.FrontEnd, a *fsop.VoteRoom) *fsop.VoteRoomResult {
	if !t.mayVote(via) {
		return &fsop.VoteRoomResult{Head: fsop.Head{Status: fsop.EPERM}}
	}
	if a.Bytes == 0 {
		t.tree.DeleteRange(roomKey(via), roomKey(via))
	} else {
		t.tree.Put(roomKey(via), binary.BigEndian.AppendUint64(nil, a.Bytes))
	}
	t.super.Room = countRoom(t.tree.Reader(), t.Replicas)
	return &fsop.VoteRoomResult{Room: t.super.Room}
}

// countRoom returns the smallest vote after the f smallest, so that f replicas that lie or have
// tiny disks stop no writes.
func countRoom(r tree.Reader, replicas int) uint64 {
	votes := make([]uint64, 0, replicas)
	r.Scan(roomKey(0), roomKey(fsop.FirstGateway-1), func(k tree.Key, b []byte) bool {
		if k.Lo < uint64(replicas) && len(b) == roomLen {
			votes = append(votes, binary.BigEndian.Uint64(b))
		}
		return true
	})
	slices.Sort(votes)
	if f := (replicas - 1) / 3; f < len(votes) {
		return votes[f]
	}
	return 0
}

// RoomVote returns a replica's vote; 0 means no limit.
func RoomVote(r tree.Reader, replica fsop.FrontEnd) uint64 {
	if b, ok := r.Get(roomKey(replica)); ok && len(b) == roomLen {
		return binary.BigEndian.Uint64(b)
	}
	return 0
}
