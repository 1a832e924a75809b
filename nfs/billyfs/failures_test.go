package billyfs

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-git/go-billy/v5/util"

	"bfsd/fsstate"
	"bfsd/fsstate/fsop"
	"bfsd/internal/test/kit"
	"bfsd/nfs"
)

// troubled is a backend that refuses to write "full", and writes "slow" after a minute, even if
// nobody waits any more.
type troubled struct {
	nfs.Backend
	slow *sync.WaitGroup
}

func (b troubled) Barrier(context.Context) error {
	b.slow.Wait()
	return nil
}

func (b troubled) Invoke(ctx context.Context, op *fsop.Op) (fsop.Result, *fsop.Answer, error) {
	switch w, writes := op.Args.(*fsop.Write); {
	case writes && string(w.Data) == "full":
		return fsop.NewResult(w.Kind(), fsop.ENOSPC), nil, nil
	case writes && string(w.Data) == "slow":
		result := make(chan fsop.Result, 1)
		b.slow.Go(func() {
			time.Sleep(time.Minute)
			r, _, err := b.Backend.Invoke(context.WithoutCancel(ctx), op)
			result <- must(r, err)
		})
		select {
		case r := <-result:
			return r, nil, nil
		case <-ctx.Done():
			return nil, nil, ctx.Err()
		}
	}
	return b.Backend.Invoke(ctx, op)
}

// withTrouble runs a test that gets the files for a limited time.
func withTrouble(t *testing.T, test func(t *testing.T, within func(time.Duration) *FS)) {
	synctest.Test(t, func(t *testing.T) {
		backend := troubled{nfs.NewLocal(fsstate.New(fsstate.Config{Mode: 0o777}), time.Now), new(sync.WaitGroup)}
		m := must(New(t.Context(), t.Context(), backend, "/", "test", slog.New(slog.DiscardHandler)))
		m.Grace = 0
		test(t, func(d time.Duration) *FS { return m.As(kit.Within(t, d), fsop.Cred{}, 0) })
		kit.Must(t, m.Close())
	})
}

// billy's WriteFile drops the error of Write, and returns that of Close.
func TestWriteFileReportsAFailedWrite(t *testing.T) {
	withTrouble(t, func(t *testing.T, within func(time.Duration) *FS) {
		expect(t, util.WriteFile(within(time.Second), "x", []byte("full"), 0o666), syscall.ENOSPC)
		expect(t, util.WriteFile(within(time.Second), "x", []byte("slow"), 0o666), context.DeadlineExceeded)
		x := must(within(time.Hour).Create("x"))
		expect(t, second(fmt.Fprint(x, "full")), syscall.ENOSPC)
		kit.Must(t, second(fmt.Fprint(x, "again")), x.Close())
	})
}

func TestAWriteThatDoesNotFitCountsWhatItLeaves(t *testing.T) {
	data := bytes.Repeat([]byte("0123456"), 1<<19)
	for _, flag := range []int{0, os.O_APPEND} {
		backend := nfs.NewLocal(fsstate.New(fsstate.Config{Mode: 0o777, MaxBytes: 3 << 19}), time.Now)
		m := must(New(t.Context(), t.Context(), backend, "/", "test", slog.New(slog.DiscardHandler)))
		files := m.As(t.Context(), fsop.Cred{}, 0)
		n, err := must(files.OpenFile("x", os.O_WRONLY|os.O_CREATE|flag, 0o666)).Write(data)
		expect(t, err, syscall.ENOSPC)
		if got := must(util.ReadFile(files, "x")); n <= fsop.IOMax || !bytes.Equal(got, data[:n]) {
			t.Errorf("the write counts %d bytes, and the file has %d", n, len(got))
		}
		kit.Must(t, m.Close())
	}
}

func TestInterruptedAppendOverwritesNoLaterOne(t *testing.T) {
	withTrouble(t, func(t *testing.T, within func(time.Duration) *FS) {
		add := func(text string, patience time.Duration) error {
			log := must(within(patience).OpenFile("log", os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o666))
			defer log.Close()
			return second(log.Write([]byte(text)))
		}
		expect(t, add("slow", time.Second), context.DeadlineExceeded)
		kit.Must(t, add("next", time.Hour))
		time.Sleep(2 * time.Minute)
		if got := string(must(util.ReadFile(within(time.Second), "log"))); got != "slownext" {
			t.Errorf("the log has %q", got)
		}
	})
}
