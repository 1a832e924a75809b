package main

import (
	"testing"

	"bfsd/fsstate/fsop"
	"bfsd/internal/client/audit"
)

// A cover lasts too briefly for the command to meet one.
func TestLockListTellsACoverFromALock(t *testing.T) {
	for last, state := range map[uint64]string{fsop.CoverMark: "covers", fsop.SizeMax: "holds"} {
		lock := audit.Lock{LockInfo: fsop.LockInfo{Last: last, Front: fsop.NoFrontEnd}}
		if got := describeLock(nil, lock, nil); got.State != state || got.Last != nil {
			t.Errorf("up to byte %d: %+v, want the state %q up to the end", last, got, state)
		}
	}
}
