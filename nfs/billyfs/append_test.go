package billyfs

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"os"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-git/go-billy/v5"
	"github.com/go-git/go-billy/v5/util"

	"bfsd/fsstate"
	"bfsd/fsstate/fsop"
	"bfsd/internal/test/kit"
	"bfsd/nfs"
)

// intercepted is a backend that calls a function before each operation.
type intercepted struct {
	nfs.Backend
	before func(fsop.Args)
}

func (b intercepted) Invoke(ctx context.Context, op *fsop.Op) (fsop.Result, *fsop.Answer, error) {
	b.before(op.Args)
	return b.Backend.Invoke(ctx, op)
}

// program mounts a backend, and opens its file "log" to append.
func program(t *testing.T, backend nfs.Backend, name string) (*FS, billy.File) {
	m := must(New(t.Context(), context.Background(), backend, "/", name, slog.New(slog.DiscardHandler)))
	t.Cleanup(func() { kit.Must(t, m.Close()) })
	f := m.As(kit.Within(t, time.Minute), fsop.Cred{}, 0)
	return f, must(f.OpenFile("log", os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o666))
}

// atBothLevels runs a test below fsop.LevelAppend, and at it.
func atBothLevels(t *testing.T, maxBytes uint64, test func(*testing.T, *encoded)) {
	for _, level := range []fsop.FeatureLevel{fsop.LevelAppend - 1, fsop.LevelAppend} {
		t.Run(fmt.Sprint("level ", level), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				test(t, &encoded{fs: fsstate.New(fsstate.Config{Mode: 0o777, FeatureLevel: level, MaxBytes: maxBytes})})
			})
		})
	}
}

func TestAppendsOfSeveralMountsAllStay(t *testing.T) {
	atBothLevels(t, 0, func(t *testing.T, backend *encoded) {
		distant := intercepted{backend, func(fsop.Args) { time.Sleep(time.Millisecond) }} // simulated
		f, locked := program(t, backend, "reader")
		kit.Must(t, locked.Lock()) // advisory, so nobody waits for it
		var all sync.WaitGroup
		for _, name := range []string{"a", "b", "c"} {
			_, log := program(t, distant, name)
			all.Go(func() {
				for range 20 {
					kit.Must(t, second(io.WriteString(log, name)))
				}
			})
		}
		all.Wait()
		got := must(util.ReadFile(f, "log"))
		for _, name := range []string{"a", "b", "c"} {
			if n := bytes.Count(got, []byte(name)); n != 20 {
				t.Errorf("%d of 20 appends of %s are left", n, name)
			}
		}
	})
}

func TestAnAppendMeetsTheLimitsOfAWrite(t *testing.T) {
	atBothLevels(t, 3<<19, func(t *testing.T, backend *encoded) {
		f, log := program(t, backend, "a")
		kit.Must(t, log.Lock(), second(io.WriteString(log, "old")), f.mount.release(t.Context(), *log.(*file).holder.Load()))
		expect(t, second(io.WriteString(log, "unlocked")), syscall.ENOLCK)
		kit.Must(t, log.Unlock())

		data := bytes.Repeat([]byte("0123456"), 1<<18)
		n, err := log.Write(data)
		expect(t, err, syscall.ENOSPC)
		expect(t, second(log.Write(data)), syscall.ENOSPC)
		got, offset := must(util.ReadFile(f, "log")), must(log.Seek(0, io.SeekCurrent))
		if n <= fsop.IOMax || string(got) != "old"+string(data[:n]) || offset != int64(len(got)) {
			t.Errorf("the append counts %d bytes, the file has %d, and the offset is %d", n, len(got), offset)
		}

		kit.Must(t, log.Truncate(0), log.Truncate(fsop.SizeMax-1))
		expect(t, second(io.WriteString(log, "xy")), syscall.EFBIG)

		kit.Must(t, log.Truncate(0), f.Remove("log"), second(io.WriteString(log, "removed")))
		if size := must(log.(*file).Stat()).Size(); size != int64(len("removed")) {
			t.Errorf("the removed file has %d bytes", size)
		}
	})
}

// Mounts and programs of release 0.11 reserve nothing.
func TestAnAppendThatOverwritesAnotherFails(t *testing.T) {
	backend := &encoded{fs: fsstate.New(fsstate.Config{Mode: 0o777, FeatureLevel: fsop.LevelAppend - 1})}
	other, _ := program(t, backend, "other")
	_, log := program(t, intercepted{backend, func(args fsop.Args) {
		if w, writes := args.(*fsop.Write); writes && w.Offset == 0 {
			kit.Must(t, util.WriteFile(other, "log", []byte("theirs"), 0o666))
		}
	}}, "a")
	expect(t, second(io.WriteString(log, "ours")), errOverwrote)
}

func TestAnAppendGoesOnWhenTheFeatureLevelRises(t *testing.T) {
	backend := &encoded{fs: fsstate.New(fsstate.Config{Mode: 0o777, FeatureLevel: fsop.LevelAppend - 1})}
	f, theirs := program(t, backend, "other")
	_, log := program(t, intercepted{backend, func(args fsop.Args) {
		if args.Kind() == fsop.KindShare {
			backend.Lock()
			backend.fs.Raise(fsop.LevelAppend)
			backend.Unlock()
			must(io.WriteString(theirs, "theirs "))
		}
	}}, "a")
	must(io.WriteString(log, "ours"))
	if got := string(must(util.ReadFile(f, "log"))); got != "theirs ours" {
		t.Errorf("the log has %q", got)
	}
}
