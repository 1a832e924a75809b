package fsop

// Status is the outcome of an operation, named after the POSIX error it stands for. It is
// protocol-neutral; a front end maps it to its own numbers. The numeric values are part of the
// replicated encoding: append only.
type Status uint8

// The statuses. Those without a POSIX name are additions for a protocol with handles.
const (
	OK Status = iota
	EPERM
	ENOENT
	EIO
	EACCES
	EEXIST
	EXDEV
	ENODEV
	ENOTDIR
	EISDIR
	EINVAL
	EFBIG
	ENOSPC
	EROFS
	EMLINK
	ENAMETOOLONG
	ENOTEMPTY
	EDQUOT
	ESTALE     // the handle names an inode that is gone, or whose generation differs
	ENOTSYNC   // SetAttr's guard does not match the inode's ctime
	EBADCOOKIE // ReadDir's cookie or verifier cannot be resumed from
	ENOTSUPP   // the operation is well-formed but not one this file system offers
	EBADOP     // the operation's bytes do not decode; nothing was executed
	EBADTYPE   // Mknod asked for a file type that it cannot make
	EAGAIN     // another owner's lock conflicts; of an operation on files: see Op.Rest
	EDEADLK    // waiting for the lock would deadlock
	ENOLCK     // the lock table is full
	ENOTHELD   // a fenced operation: its owner holds no lock on the file. Also see LevelLostLocks
	ENODATA    // there is no such extended attribute
	E2BIG      // the value of an extended attribute is too large
	ENXIO      // Seek finds nothing
	EORDER     // a Write has overtaken one that it should follow: see Order
	ECOVERED   // only covers are in the way of a lock: ask again
	EAPPROVAL  // more operators must sign the command: see Proposal
)
