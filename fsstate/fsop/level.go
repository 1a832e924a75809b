package fsop

import (
	"errors"
	"fmt"
)

// FeatureLevel selects the behaviour with which operations are executed. During an upgrade replicas of
// two releases serve in one group, and a log may be replayed by a later release. So the state
// records which level is in force, and every release executes at that level, not at the newest that it
// knows. To change what an operation does to the state or answers, raise LevelNewest, name the
// change as in this file, and make it conditional:
//
//	if t.State.FeatureLevel >= fsop.LevelThatDoesSo {
//
// Keep the old behaviour for as long as states of its level may exist. FS.Raise is called when
// the whole group supports the next level (package replica, level.go).
type FeatureLevel uint32

// LevelFirst is the level of release 0.1, whose states do not record one.
const LevelFirst FeatureLevel = 1

// LevelOldest is the oldest level that a cluster serves, that of release 0.11. Earlier ones only
// execute the logs and read the states that earlier releases have stored: the first new batch raises
// the level (package fsservice). So no front end or command needs to know them.
const LevelOldest FeatureLevel = 10

// ErrNotUpgraded is what a client makes of EBADOP.
var ErrNotUpgraded = errors.New("the cluster's feature level lacks this operation: finish the upgrade first; bfsd doctor says what is missing")

// ErrTooOld is wrapped by errors about data that a later release has written.
var ErrTooOld = errors.New("this program is too old, upgrade it")

// LevelError reports a state whose level is newer than this build supports.
type LevelError struct{ FeatureLevel FeatureLevel }

// Error implements error.
func (e *LevelError) Error() string {
	return fmt.Sprintf("the state has feature level %d, this bfsd supports up to %d: %v", e.FeatureLevel, LevelNewest, ErrTooOld)
}

// Is makes the error an ErrTooOld.
func (*LevelError) Is(target error) bool { return target == ErrTooOld }

// LevelData is the level from which
//
//   - the first SETATTR or WRITE clears the verifier of an exclusive CREATE,
//   - a full file system has a reserve for operations that free space,
//   - directories may have more than LinkMax subdirectories,
//   - file times follow a clock that is set back (layout/clock.go),
//   - the file system is full before the replicas' disks are (member/room.go),
//   - an operation may come with an Arrival: the state refuses late ones, distinguishes
//     retransmissions from new calls, and derives handles that no client can compute.
const LevelData FeatureLevel = 2

// LevelLocks is the level from which
//
//   - a lock owner is a process of a client, whatever its handle says, as on other servers: macOS
//     puts the number of its lock daemon there, which changes when the daemon restarts,
//   - the same process number is another owner through another server address: a Linux client
//     numbers processes separately for each server that it has mounted,
//   - a client is one life (one boot) of a machine, and another life does not end it
//     (lock/life.go),
//   - a client may be silent for a day, excluding outages, and a full table evicts dead clients
//     wherever they are in it (lock/expiry.go),
//   - LockLives tells front ends the lives of a client,
//   - locks can be released in an export that was withdrawn (lock.View.MayFree).
const LevelLocks FeatureLevel = 2

// LevelSettings is the level from which the state has Settings, which decide whose commands are
// valid.
const LevelSettings FeatureLevel = 2

// KnowSettings reports whether states at this level have Settings.
func (r FeatureLevel) KnowSettings() bool { return r >= LevelSettings }

// LevelAccess is the level from which
//
//   - CREATE of an existing file fails for callers who may not read and write it,
//   - operations that make a name in a read-only export fail with EEXIST if it exists,
//   - FIFOs, sockets and devices in a read-only export can be opened for writing,
//   - CREATE of an existing file of another export fails with EEXIST, not EACCES,
//   - a hard-linked file belongs to the first export in the policy that has a name of it, not to
//     that of the oldest directory,
//   - an owner that cancels a lock too late keeps it, and one that has no lock to cancel is not
//     told that it has it,
//   - clocks that were wrong and are set right disturb neither file times nor locks
//     (layout/clock.go).
//
// Leases of locks (lock/lease.go) begin with the same level.
const LevelAccess FeatureLevel = 3

// LevelLease is the level from which that is so. At earlier levels these clients are like all
// others.
const LevelLease FeatureLevel = 3

// KnowLeases reports whether states at this level know the leases of clients of NFS version
// 4.1.
func (r FeatureLevel) KnowLeases() bool { return r >= LevelLease }

// LevelQuotas is the level from which there are quotas.
const LevelQuotas FeatureLevel = 3

// LevelSnapshots is the level from which there are snapshots.
const LevelSnapshots FeatureLevel = 3

// LevelRestore is the level from which
//
//   - operators can restore, compare and keep snapshots, and name their directory,
//   - that directory exists without snapshots too, and a directory's owner can make an entry with
//     its name,
//   - a directory in a snapshot has other handles for each way in, and every read checks the
//     directories above (export/past.go),
//   - a snapshot remembers the export policy of its time, and gives no set-id privilege and no
//     device,
//   - a truncation is one operation that needs no space (inodes/tail.go), and layers drop what no
//     snapshot needs (inodes/sweep.go),
//   - the schedule withstands wrong clocks (retention.go),
//   - names in other users' directories are bounded by a quota, and a file counts for the export
//     that it belongs to.
const LevelRestore FeatureLevel = 4

// KnowSnapshots says whether states at this level know snapshots.
func (r FeatureLevel) KnowSnapshots() bool { return r >= LevelSnapshots }

// LevelFences is the level from which
//
//   - a client with a lease is known by its name alone (LockClient), whatever address it calls
//     from. So are its answers in the duplicate-request cache (Arrival.Client),
//   - a change can be fenced: it is executed only while its owner holds a lock on the file
//     (Arrival.Fenced). The lock table alone thus decides whether a lock is lost, at the moment of
//     the change. No front end's clock or memory can be trusted with that,
//   - a lock of such a client keeps the LockOwner.OH with which it was last asked for, as a mark of
//     the session that has it,
//   - LockHeld and LockForget exist,
//   - a listing has no handles and attributes for a user who may not search the directory.
const LevelFences FeatureLevel = 4

// levelReplies is the level from which the reply table has no large results.
const levelReplies FeatureLevel = 4

// KeepsReply reports whether the reply table has a result of this size itself. Otherwise SetSession
// is to get a short stand-in.
func (r FeatureLevel) KeepsReply(size int) bool { return r < levelReplies || size <= KeptReplyMax }

// LevelXattrs is the level from which
//
//   - files have extended attributes (xattr.go),
//   - Seek, Allocate, Deallocate and CopyRange exist (ranges.go),
//   - a file outlives its last name (removed.go),
//   - StatFS shows the caller's quota.
const LevelXattrs FeatureLevel = 4

// LevelReach is the level from which
//
//   - listings and steps of Upkeep read few scattered inodes (inodes/reach.go),
//   - users' changes count no files for quotas,
//   - other operations than CopyRange count as work (work.go).
const LevelReach FeatureLevel = 5

// LevelACL is the level from which
//
//   - files have access control lists (acl.go), and creations a umask,
//   - a credential may have more than 16 groups (Cred.LookedUp),
//   - Observe can read siblings.
const LevelACL FeatureLevel = 5

// LevelFill is the level from which Fill exists, and the description of a change names export
// roots. Queries have the same results as before, so Observe reports LevelACL.
const LevelFill FeatureLevel = 6

// LevelRevoked is the level from which a cluster.toml gets no vote if it has a former operator,
// or would leave none (member/revoked.go). Caches are not concerned, so Fill reports LevelFill.
// A gateway caches nothing under a reported level that it does not know.
const LevelRevoked FeatureLevel = 7
