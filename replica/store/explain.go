package store

import (
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"
)

// SlowSync is the duration from which a running sync is reported.
const SlowSync = time.Second

// Explain names the fault behind an error, for metrics, and advises the operator.
func Explain(err error) (fault, advice string) {
	switch {
	case isOneOf(err, syscall.ENOSPC, syscall.EDQUOT):
		return "full disk", "the disk is full, or out of inodes or quota: make room on the file system of the replica's data directory, then start the replica again"
	case isOneOf(err, syscall.EROFS):
		return "read-only file system", "the file system is read-only, as the kernel makes it when a disk fails: see the kernel's log, repair it, " +
			"mount it writable, then start the replica again"
	case isOneOf(err, syscall.EACCES, syscall.EPERM):
		return "no permission", "the replica may not write its data directory: give it to the user that the replica runs as (chown -R USER DIRECTORY), then start the replica again"
	case isOneOf(err, syscall.EMFILE, syscall.ENFILE, syscall.ENOMEM):
		return "no resources", "the machine gives the replica no more memory or open files: raise the limits, then start the replica again"
	case isOneOf(err, syscall.EIO):
		return "input/output error", "the disk failed: see the kernel's log, and replace the disk if it fails again; the replica checks for damage when it starts again"
	case isOneOf(err, syscall.EAGAIN):
		return "in use", "another process has the store open: stop it"
	}
	return "write error", "see what the machine's log says about the disk, then start the replica again: it checks for damage"
}

// environmental reports whether an error is caused by the machine: the store is intact, and works once the cause is
// gone.
func environmental(err error) bool {
	return isOneOf(err, syscall.ENOSPC, syscall.EDQUOT, syscall.EROFS, syscall.EACCES, syscall.EPERM, syscall.EMFILE, syscall.ENFILE,
		syscall.ENOMEM, syscall.EAGAIN, syscall.ENOTDIR)
}

// passing reports whether an error says that the disk gives no answer now, which says nothing about the data on it. A
// storage network that is away looks like that, and so does a bad sector.
func passing(err error) bool {
	return isOneOf(err, syscall.EIO, syscall.ENXIO, syscall.ENODEV, syscall.ESTALE, syscall.ETIMEDOUT, syscall.ENOTCONN, syscall.EHOSTDOWN)
}

func isOneOf(err error, list ...syscall.Errno) bool {
	return slices.ContainsFunc(list, func(e syscall.Errno) bool { return errors.Is(err, e) })
}

// withAdvice appends advice for the operator.
func withAdvice(err error) error {
	if !environmental(err) {
		return err
	}
	_, advice := Explain(err)
	return fmt.Errorf("%w; %s", err, advice)
}
