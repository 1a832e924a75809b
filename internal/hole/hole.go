// Package hole gives parts of a file back to its file system.
package hole

// Punch makes a hole in a file, if its file system can. Otherwise the bytes stay.
func Punch(f interface{ Fd() uintptr }, offset, length int64) { punch(f.Fd(), offset, length) }
