//go:build !linux

package hole

func punch(uintptr, int64, int64) {}

func uncache(uintptr, int64, int64) {}

func writeInPlace(uintptr) {}
