// Package hole gives back the disk space or the cached copy of a part of a file.
package hole

// Punch makes a hole in a file, if its file system can. Otherwise the bytes stay.
func Punch(f interface{ Fd() uintptr }, offset, length int64) { punch(f.Fd(), offset, length) }

// Uncache takes a synced part of a file out of the kernel's cache, if the kernel can.
func Uncache(f interface{ Fd() uintptr }, offset, length int64) { uncache(f.Fd(), offset, length) }

// WriteInPlace turns copy-on-write off for an empty file, as chattr +C does. Otherwise btrfs keeps
// a whole extent while any block of it is in use. Other files and file systems stay as they are.
func WriteInPlace(f interface{ Fd() uintptr }) { writeInPlace(f.Fd()) }
