package fsop

import (
	"strings"
	"testing"
)

func TestNearlyFullBeginsAtNineTenthsOfAnyLimit(t *testing.T) {
	for limit, first := range map[uint64]uint64{1: 1, 3: 3, 10: 9, 101: 91, 1 << 30: 966367642, Unlimited - 1: 16602069666338596453} {
		if NearlyFull(first-1, limit) || !NearlyFull(first, limit) {
			t.Errorf("a limit of %d is not nearly full from %d on", limit, first)
		}
	}
	if NearlyFull(Unlimited, 0) {
		t.Error("a directory without a limit is nearly full")
	}
}

func TestTheLargestCommandOfQuotasFitsAndCountsAsWork(t *testing.T) {
	command := DirQuotaCommand{Replaces: Unlimited}
	for range DirQuotasPerCommandMax {
		command.Dirs = append(command.Dirs, DirQuota{strings.Repeat("/", PathMax), Unlimited, Unlimited, Unlimited, Unlimited})
	}
	for _, args := range []Args{&SetDirQuota{Command: AppendValue(nil, &command)}, &ListDirQuotas{Path: command.Dirs[0].Path}} {
		op := &Op{Args: args}
		if err := CheckOp(op); err != nil {
			t.Fatal(err)
		}
		before, now := EncodedWork(EncodeOp(op), LevelDirQuotas-1), EncodedWork(EncodeOp(op), LevelDirQuotas)
		if before != 0 || now != IOMax {
			t.Errorf("%T counts as %d bytes, and at earlier levels as %d", args, now, before)
		}
	}
	for _, args := range []Args{&SetDirQuota{Command: make([]byte, dirQuotaCommandMax+1)}, &ListDirQuotas{Path: command.Dirs[0].Path + "/"}} {
		if CheckOp(&Op{Args: args}) == nil {
			t.Errorf("%T has no bound", args)
		}
	}
}
