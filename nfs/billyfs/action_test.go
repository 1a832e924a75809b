package billyfs

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"os"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/go-git/go-billy/v5/util"

	"bfsd/fsstate"
	"bfsd/fsstate/fsop"
	"bfsd/internal/test/kit"
	"bfsd/nfs"
)

// remote is a backend whose calls take a millisecond, and wait during an outage.
type remote struct {
	nfs.Backend
	outageEnd atomic.Int64 // in Unix nanoseconds
	writes    atomic.Int64
}

func (b *remote) failFor(d time.Duration) { b.outageEnd.Store(time.Now().Add(d).UnixNano()) }

func (b *remote) Invoke(ctx context.Context, op *fsop.Op) (fsop.Result, *fsop.Answer, error) {
	select {
	case <-time.After(max(time.Millisecond, time.Until(time.Unix(0, b.outageEnd.Load())))):
	case <-ctx.Done():
		return nil, nil, ctx.Err()
	}
	if op.Args.Kind() == fsop.KindWrite {
		b.writes.Add(1)
	}
	return b.Backend.Invoke(ctx, op)
}

// remoteMount is a mount in simulated time, with 100 MiB of space.
type remoteMount struct {
	*Mount
	remote  *remote
	patient *FS // its context never ends
	other   *FS // of another mount
}

func (m remoteMount) with(ctx context.Context) *FS { return m.As(ctx, fsop.Cred{}, 0) }

func withRemote(t *testing.T, buffer bool, test func(*testing.T, remoteMount)) {
	synctest.Test(t, func(t *testing.T) {
		local := nfs.NewLocal(fsstate.New(fsstate.Config{Mode: 0o777, MaxBytes: 100 << 20}), time.Now)
		m := remoteMount{remote: &remote{Backend: local}}
		m.Mount = must(New(t.Context(), t.Context(), m.remote, "/", "test", slog.New(slog.DiscardHandler)))
		defer m.Close()
		other := must(New(t.Context(), t.Context(), local, "/", "other", slog.New(slog.DiscardHandler)))
		defer other.Close()
		m.BufferWrites = buffer
		m.patient, m.other = m.with(context.Background()), other.As(t.Context(), fsop.Cred{}, 0)
		test(t, m)
	})
}

func withAndWithoutBuffers(t *testing.T, test func(*testing.T, remoteMount)) {
	t.Run("direct", func(t *testing.T) { withRemote(t, false, test) })
	t.Run("buffered", func(t *testing.T) { withRemote(t, true, test) })
}

func expectText(t *testing.T, f *FS, name, want string) {
	t.Helper()
	if got, err := util.ReadFile(f, name); err != nil || string(got) != want {
		t.Errorf("%s has %.40q (%v), want %.40q", name, got, err, want)
	}
}

func expectAfter(t *testing.T, want time.Duration, call func()) {
	t.Helper()
	began := time.Now()
	call()
	if took := time.Since(began); took < want || took > want+time.Second/2 {
		t.Errorf("it took %v, want %v", took, want)
	}
}

// commit makes go-git's kinds of calls, through two file systems as go-git does.
func commit(tree, repository *FS, text string) (err error) {
	lock, err := repository.OpenFile("lock", os.O_CREATE|os.O_EXCL, 0o666)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, lock.Close(), repository.Remove("lock")) }()
	if err := util.WriteFile(tree, "page", []byte(text), 0o666); err != nil {
		return err
	}
	page, err := util.ReadFile(tree, "page")
	if err != nil {
		return err
	}
	if err := errors.Join(util.WriteFile(repository, "tmp", page, 0o666), repository.Rename("tmp", "object")); err != nil {
		return err
	}
	branch, err := repository.Create("branch")
	if err != nil {
		return err
	}
	return errors.Join(branch.Lock(), second(branch.Write(page)), branch.Close())
}

func TestAnActionIsDoneWhollyOrNotAtAllWheneverItsContextEnds(t *testing.T) {
	withAndWithoutBuffers(t, func(t *testing.T, m remoteMount) {
		want, refused, late := "first", 0, 0
		kit.Must(t, commit(m.patient, m.patient, want))
		for limit := time.Duration(0); limit < 40*time.Millisecond; limit += 700 * time.Microsecond {
			ctx := kit.Within(t, limit)
			if err := commit(m.with(ctx), m.with(ctx), limit.String()); err != nil {
				expect(t, err, context.DeadlineExceeded)
				refused++
			} else {
				want = limit.String()
			}
			if want == limit.String() && ctx.Err() != nil {
				late++
			}
			for _, name := range []string{"page", "object", "branch"} {
				expectText(t, m.other, name, want)
			}
			if list := must(m.other.ReadDir(".")); len(list) != 3 {
				t.Fatalf("a limit of %v leaves%s", limit, describe(list...))
			}
		}
		if refused == 0 || late == 0 {
			t.Errorf("%d actions were refused, and %d outlasted their contexts", refused, late)
		}
		time.Sleep(time.Minute)
		m.actions.mu.Lock()
		if len(m.actions.byDone) > 0 {
			t.Errorf("%d actions are remembered", len(m.actions.byDone))
		}
		m.actions.mu.Unlock()
	})
}

func TestAnActionWaitsForAQuorumDuringTheGracePeriod(t *testing.T) {
	withAndWithoutBuffers(t, func(t *testing.T, m remoteMount) {
		write := func(outage time.Duration) error {
			x := must(m.with(kit.Within(t, time.Second)).Create("x"))
			m.remote.failFor(outage)
			return errors.Join(second(io.WriteString(x, "text")), x.Close())
		}
		kit.Must(t, write(15*time.Second))
		expectText(t, m.other, "x", "text")
		expectAfter(t, gracePeriod+900*time.Millisecond, func() { expect(t, write(time.Minute), context.DeadlineExceeded) })
	})
}

func TestAnEndlessActionIsStoppedBetweenFilesAndCleansUp(t *testing.T) {
	withAndWithoutBuffers(t, func(t *testing.T, m remoteMount) {
		files := m.with(kit.Within(t, time.Second))
		upload, branch := must(files.Create("tmp/upload")), must(files.Create("branch"))
		must(io.WriteString(branch, "commit"))
		var err error
		expectAfter(t, 20900*time.Millisecond, func() {
			for ; err == nil; time.Sleep(100 * time.Millisecond) {
				err = util.WriteFile(files, "page", []byte("text"), 0o666)
			}
		})
		expect(t, err, context.DeadlineExceeded)
		expect(t, branch.Truncate(0), context.DeadlineExceeded)
		expectAfter(t, 4750*time.Millisecond, func() {
			for err = nil; err == nil; time.Sleep(100 * time.Millisecond) {
				_, err = io.WriteString(upload, "more")
			}
		})
		expect(t, upload.Close(), context.DeadlineExceeded)
		kit.Must(t, branch.Close(), util.RemoveAll(files, "tmp"))
		expectText(t, m.other, "page", "text")
		expectText(t, m.other, "branch", "commit")
		expect(t, second(m.other.Stat("tmp")), fs.ErrNotExist)
		time.Sleep(5 * time.Second)
		expect(t, files.Remove("page"), context.DeadlineExceeded)
	})
}

func TestCallsEndAtOnceUnlessSomethingWasChanged(t *testing.T) {
	withAndWithoutBuffers(t, func(t *testing.T, m remoteMount) {
		kit.Must(t, util.WriteFile(m.patient, "x", []byte("text"), 0o666))
		ctx, cancel := context.WithCancel(t.Context())
		files := m.with(ctx)
		x := must(files.OpenFile("x", os.O_RDWR|os.O_CREATE, 0o666))
		kit.Must(t, x.Lock())
		expect(t, second(files.OpenFile("x", os.O_CREATE|os.O_EXCL, 0o666)), fs.ErrExist)
		m.remote.failFor(2 * time.Second)
		time.AfterFunc(time.Second, cancel)
		expectAfter(t, time.Second, func() { expect(t, second(files.Stat("x")), context.Canceled) })
		expect(t, second(io.WriteString(x, "late")), context.Canceled)
		expect(t, second(files.Create("x")), context.Canceled)
		expect(t, x.Close(), context.Canceled)
		expectText(t, m.other, "x", "text")
	})
}

func TestReadersOutlastTheirContextOnlyWhileTheyMayFeedAFile(t *testing.T) {
	withRemote(t, false, func(t *testing.T, m remoteMount) {
		kit.Must(t, util.WriteFile(m.patient, "d/x", []byte("text"), 0o666))
		ctx, cancel := context.WithCancel(t.Context())
		reader, target := must(fs.Sub(m.with(ctx).Standard(), "d")), must(m.with(ctx).Create("copy"))
		cancel()
		source := must(reader.Open("x"))
		kit.Must(t, second(io.Copy(target, source)), target.Close())
		expectText(t, m.other, "copy", "text")
		expect(t, second(source.Stat()), context.Canceled)
		expect(t, second(reader.Open("x")), context.Canceled)
	})
}

// A program may connect again and again with its main context. A mount holds a whole cache.
func TestAContextDoesNotKeepAClosedMount(t *testing.T) {
	backend := nfs.NewLocal(fsstate.New(fsstate.Config{Mode: 0o777}), time.Now)
	var closed weak.Pointer[Mount]
	ctx := t.Context()
	func() {
		m := must(New(ctx, ctx, backend, "/", "test", slog.New(slog.DiscardHandler)))
		files := m.As(ctx, fsop.Cred{}, 0)
		kit.Must(t, files.MkdirAll("d", 0o777), m.Close())
		expect(t, second(files.Create("late")), fs.ErrClosed)
		closed = weak.Make(m)
	}()
	for range 100 { // goroutines that are ending may still refer to it
		runtime.GC()
		if closed.Value() == nil {
			return
		}
	}
	t.Error("the mount is still in memory")
}

// pooled is a context that a web framework such as Gin uses again for a later request.
type pooled struct {
	atomic.Pointer[context.Context]
}

func (p *pooled) Deadline() (time.Time, bool) { return (*p.Load()).Deadline() }
func (p *pooled) Done() <-chan struct{}       { return (*p.Load()).Done() }
func (p *pooled) Err() error                  { return (*p.Load()).Err() }
func (p *pooled) Value(key any) any           { return (*p.Load()).Value(key) }

func TestTheEndOfAnActionSparesTheNextUseOfItsContext(t *testing.T) {
	withRemote(t, false, func(t *testing.T, m remoteMount) {
		request := new(pooled)
		request.Store(new(kit.Within(t, time.Second)))
		kit.Must(t, m.with(request).MkdirAll("first", 0o777))
		time.Sleep(gracePeriod)
		request.Store(new(kit.Within(t, 2*time.Second)))
		x := must(m.with(request).Create("x"))
		time.Sleep(3 * time.Second)
		kit.Must(t, second(io.WriteString(x, "text")), x.Close())
	})
}
