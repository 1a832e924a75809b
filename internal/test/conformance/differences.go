package conformance

import (
	"slices"
	"strings"
)

// difference is an accepted difference between a local file system and NFS version 3 or its Linux client.
type difference struct {
	Reason string
	Is     func(d *diff) bool
}

// diff is a step whose outcome differs between the mount and the reference.
type diff struct {
	step             *Step
	mount, reference Outcome
}

func (d *diff) errs(mount, reference string) bool {
	return d.mount.Err == mount && d.reference.Err == reference
}

func (d *diff) op(names ...string) bool { return slices.Contains(names, d.step.Op) }

// differences lists the accepted differences of a mount with caches. Each must occur in a run of all matrices; otherwise delete
// it.
var differences = []difference{
	{
		// nfs_access_calc_mask maps NFS_ACCESS_EXECUTE for directories and regular files only.
		"the client reports special files as not executable",
		func(d *diff) bool {
			return d.op("access") && d.errs("EACCES", "") && strings.ContainsAny(d.step.Args[1], "1357")
		},
	},
	{
		// nfs_permission leaves the check for writing a directory to the server. Before that, may_delete checks types and sticky
		// bits, and vfs_mknod checks who may create a device.
		"the client checks the names before the server checks the permission to write the directory",
		func(d *diff) bool {
			return d.op("unlink", "rmdir", "rename", "mkchr", "mkblk") && d.reference.Err == "EACCES" &&
				slices.Contains([]string{"EPERM", "EISDIR", "ENOTDIR"}, d.mount.Err)
		},
	},
	{
		// notify_change turns it into a change of mode, which nfs_setattr drops because the server clears the bits itself.
		"a chown that changes neither owner nor group sends no call",
		func(d *diff) bool {
			if d.op("watch") {
				return strings.Contains(d.step.Args[1], "chown ") && strings.HasSuffix(d.step.Args[1], " -1 -1")
			}
			return d.op("chown", "lchown", "fchown") && d.errs("", "EPERM") && d.step.Args[1] == "-1" && d.step.Args[2] == "-1"
		},
	},
	{
		"a removed working directory is a stale handle",
		func(d *diff) bool { return d.mount.Err == "ESTALE" },
	},
	{
		// nfs_setattr: "Optimization: if the end result is no change, don't RPC".
		"truncating a file to its current size sends no call and changes no times",
		func(d *diff) bool { return d.op("watch") && strings.Contains(d.step.Args[1], "trunc") },
	},
	{
		// The server does not know which files are open. After a chmod only the owner keeps access to an open file: RFC 1813
		// §4.4.
		"a user who has lost write permission to another's file cannot truncate it through an open descriptor",
		func(d *diff) bool { return d.op("ftruncate") && d.errs("EACCES", "") },
	},
	{
		// RFC 1813 §2.6, time_how: the client also sends a new mtime alone when it opens an empty file with O_TRUNC.
		"write permission suffices to set only the modification time to now",
		func(d *diff) bool {
			return d.op("utimens") && d.errs("", "EPERM") && d.step.Args[1] == "omit" && d.step.Args[2] == "now"
		},
	},
}

// coldDifferences occur in addition if the client has not cached a directory's names because others created them. Only random
// scripts through two front ends meet them, not the matrices.
var coldDifferences = []difference{
	{
		// nfs_lookup: "If we're doing an exclusive create, optimize away the lookup". Then vfs_link and vfs_mknod report their
		// own errors first.
		"the server checks whether a new name exists, after all checks of the client",
		func(d *diff) bool {
			return d.op("link", "linkf", "mkchr", "mkblk") && d.errs("EPERM", "EEXIST")
		},
	},
}

// version4Differences occur in addition by NFS version 4.
var version4Differences = []difference{
	{
		// nfs_atomic_open asks the server to open a file before may_open compares its mode with the caller. do_open has checked O_NOATIME.
		"the client checks who may leave the access time before the server checks the permission",
		func(d *diff) bool {
			return d.op("open") && strings.Contains(d.step.Args[2], "noatime") && d.errs("EPERM", "EACCES")
		},
	},
	{
		// RFC 8881 §18.26. Only a client that knows neither name meets it: otherwise it compares the types itself.
		"a directory in place of something else, or the other way round, exists",
		func(d *diff) bool {
			return d.op("rename") && d.mount.Err == "EEXIST" && slices.Contains([]string{"EISDIR", "ENOTDIR"}, d.reference.Err)
		},
	},
	{
		// The client asks for few attributes after a WRITE. nfs_should_remove_suid expects only a group that may execute the file to matter.
		"the client does not notice that writing has cleared set-group-id on a file that its group cannot execute",
		func(d *diff) bool {
			return d.op("stat", "fstat", "lstat") && strings.Replace(d.mount.Value, "file 2", "file 0", 1) == d.reference.Value
		},
	},
}

// readOnlyDifferences occur in addition in a read-only export that the client has mounted for writing.
var readOnlyDifferences = []difference{
	{
		// Linux's server answers the same (RFC 1813 §3.3.4).
		"the server's ACCESS reply can refuse writing, but not say that the export is read-only",
		func(d *diff) bool { return d.op("open") && d.errs("EACCES", "EROFS") },
	},
}
