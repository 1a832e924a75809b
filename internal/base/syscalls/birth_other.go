//go:build !linux

package syscalls

// birthTime has no answer, because a copy on macOS can keep the original's time of creation.
func birthTime(string) (nanoseconds uint64, ok bool) { return 0, false }
