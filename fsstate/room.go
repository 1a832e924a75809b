package fsstate

import (
	"encoding/binary"
	"slices"

	"bfsd/internal/tree"
)

// VoteRoom says how many charged bytes the disk of a replica has room for. Only the replica's own front end may send it; the vote counts
// until the next one. Equal disks fill at the same time, and with full disks no operation can be ordered, not even a removal. So the file
// system is full before the disks are.
type VoteRoom struct {
	Bytes uint64 // 0: the disk is no limit
}

// VoteRoomResult answers VoteRoom: EPERM if it is not from a replica's front end.
type VoteRoomResult struct {
	Head
	Room uint64 // in force; 0: no limit
}

// Kind implements Args.
func (*VoteRoom) Kind() Kind { return KindVoteRoom }

// KnowRoom says whether states under these rules know VoteRoom.
func (r Rules) KnowRoom() bool { return r >= rulesData }

func roomKey(replica FrontEnd) tree.Key { return tree.Key{Hi: roomTag, Lo: uint64(replica)} }

const roomLen = 8 // of a vote

func (fs *FS) voteRoom(via FrontEnd, a *VoteRoom) *VoteRoomResult {
	if uint64(via) >= uint64(fs.replicas) {
		return &VoteRoomResult{Head: Head{EPERM}}
	}
	if a.Bytes == 0 {
		fs.tree.DeleteRange(roomKey(via), roomKey(via))
	} else {
		fs.tree.Put(roomKey(via), binary.BigEndian.AppendUint64(nil, a.Bytes))
	}
	fs.super.room = fs.countRoom()
	return &VoteRoomResult{Room: fs.super.room}
}

// countRoom returns the smallest vote after the f smallest, so that f replicas that lie or have tiny disks stop no writes.
func (fs *FS) countRoom() uint64 {
	votes := make([]uint64, 0, fs.replicas)
	fs.tree.Reader().Scan(roomKey(0), roomKey(FirstGateway-1), func(k tree.Key, b []byte) bool {
		if k.Lo < uint64(fs.replicas) && len(b) == roomLen {
			votes = append(votes, binary.BigEndian.Uint64(b))
		}
		return true
	})
	slices.Sort(votes)
	if f := (fs.replicas - 1) / 3; f < len(votes) {
		return votes[f]
	}
	return 0
}

// Room returns how many charged bytes the replicas' disks have room for; 0 means no limit.
func (s *Snapshot) Room() uint64 { return s.super.room }

// RoomVote returns a replica's vote; 0 means no limit.
func (s *Snapshot) RoomVote(replica FrontEnd) uint64 {
	if b, ok := s.tree.Reader().Get(roomKey(replica)); ok && len(b) == roomLen {
		return binary.BigEndian.Uint64(b)
	}
	return 0
}
