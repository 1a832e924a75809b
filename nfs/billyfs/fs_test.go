package billyfs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/fstest"
	"testing/synctest"
	"time"

	"github.com/go-git/go-billy/v5"
	"github.com/go-git/go-billy/v5/util"

	"bfsd/fsstate"
	"bfsd/fsstate/fsop"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/nfs"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func second[T any](_ T, err error) error { return err }

func expect(t *testing.T, err, want error) {
	t.Helper()
	if _, ok := errors.AsType[*fs.PathError](err); !ok || !errors.Is(err, want) {
		t.Errorf("got %v (%T), want a path error with: %v", err, err, want)
	}
}

// expectBoundary compares as programs do that know only billy's own file systems.
func expectBoundary(t *testing.T, err error) {
	t.Helper()
	if err != billy.ErrCrossedBoundary { //nolint:errorlint // it must not be wrapped
		t.Errorf("got %v (%T), want billy.ErrCrossedBoundary itself", err, err)
	}
}

// empty returns a new file system as root sees it.
func empty(t *testing.T) *FS {
	backend := nfs.NewLocal(fsstate.New(fsstate.Config{Mode: 0o777}), time.Now)
	m := must(New(t.Context(), context.Background(), backend, "/", "test", slog.New(slog.DiscardHandler)))
	t.Cleanup(func() { kit.Must(t, m.Close()) })
	return m.As(t.Context(), fsop.Cred{}, 0o022)
}

func TestStandardFileSystem(t *testing.T) {
	f := empty(t)
	names := []string{"a", "d/b", "d/e/ü c"}
	for i, name := range names {
		kit.Must(t, util.WriteFile(f, name, bytes.Repeat([]byte(name), 100*i), 0o666))
	}
	kit.Must(t, f.Symlink("e/../b", "d/link"), f.MkdirAll("empty", 0o777))
	kit.Must(t, fstest.TestFS(f.Standard(), append(names, "d/link", "empty")...))
	expect(t, second(f.Standard().Open("/a")), fs.ErrInvalid)
	expect(t, second(fs.ReadFile(f.Standard(), "d")), syscall.EISDIR)
}

func TestLargeFilesAndListings(t *testing.T) {
	tier.Slow(t)
	f, data := empty(t), make([]byte, 2*fsop.IOMax+17)
	must(rand.NewChaCha8([32]byte{}).Read(data))
	kit.Must(t, util.WriteFile(f, "large", data, 0o666))
	if !bytes.Equal(must(util.ReadFile(f, "large")), data) {
		t.Error("the file has other bytes")
	}
	for range 4000 {
		kit.Must(t, must(f.TempFile("many", "x")).Close())
	}
	if n := len(must(f.ReadDir("many"))); n != 4000 || len(f.mount.open) > 0 {
		t.Errorf("%d of 4000 files are listed, %d are open", n, len(f.mount.open))
	}
}

func TestPathsStayInTheirRoot(t *testing.T) {
	f := empty(t)
	sub := must(f.Chroot("not/yet"))
	kit.Must(t, util.WriteFile(f, "not/x", []byte("outer"), 0o666), util.WriteFile(sub, "x", []byte("inner"), 0o666))
	kit.Must(t, sub.Symlink("/x", "d/absolute"), sub.Symlink("..", "up"), sub.Symlink("loop", "loop"))
	if got := string(must(util.ReadFile(sub, "d/absolute"))); got != "inner" || sub.Root() != "/not/yet" {
		t.Errorf("read %q in %s", got, sub.Root())
	}
	for _, name := range []string{"../x", "/../x", "up/x"} {
		expectBoundary(t, sub.Remove(name))
		expectBoundary(t, sub.(billy.Change).Chmod(name, 0))
	}
	expectBoundary(t, second(sub.Chroot("..")))
	expectBoundary(t, must(sub.Chroot("up/x")).Remove("."))
	expect(t, sub.Remove("/"), syscall.ENOTEMPTY)
	expect(t, f.Remove("/"), fs.ErrInvalid)
	expect(t, second(sub.Open("loop")), syscall.ELOOP)
	expect(t, second(sub.OpenFile("d/absolute", syscall.O_NOFOLLOW, 0)), syscall.ELOOP)
	expect(t, second(sub.Create("a\x00")), fs.ErrInvalid)
	expect(t, second(sub.Create(strings.Repeat("n", 256))), syscall.ENAMETOOLONG)
}

func TestAttributesAndPermissions(t *testing.T) {
	f, then := empty(t), time.Unix(1e9, 5)
	kit.Must(t, util.WriteFile(f, "d/x", nil, 0o666), f.Symlink("d/x", "link"))
	kit.Must(t, f.Chown("link", 7, 8), f.Chown("link", -1, 9), f.Lchown("link", 1, 1), f.Chmod("link", 0o440|fs.ModeSetuid))
	kit.Must(t, f.Chtimes("link", then, then), f.Chtimes("link", time.Now(), time.Time{}))
	info := must(f.Stat("link"))
	if a := info.Sys().(*syscall.Stat_t); a.Uid != 7 || a.Gid != 9 || a.Mode != syscall.S_IFREG|0o4440 || info.Mode() != 0o440|fs.ModeSetuid || !info.ModTime().Equal(then) {
		t.Errorf("the file has %v, %+v", info.Mode(), a)
	}
	as := func(uid uint32, groups ...uint32) *FS {
		return f.mount.As(t.Context(), fsop.Cred{UID: uid, GID: uid, GIDs: groups}, 0)
	}
	expect(t, second(as(7).Create("d/x")), fs.ErrPermission)
	expect(t, second(as(5).Open("d/x")), fs.ErrPermission)
	expect(t, as(5).Chmod("d/x", 0o777), syscall.EPERM)
	must(as(5, append(make([]uint32, 40), 9)...).Open("d/x"))
	expect(t, second(as(5, make([]uint32, 1025)...).Open("d/x")), fs.ErrInvalid)
	kit.Must(t, util.WriteFile(as(5), "read-only", []byte("new"), 0o400), f.Chmod("d", 0o744))
	expect(t, second(as(5).ReadDir("d")), fs.ErrPermission)
}

func TestDefaultListOverridesUmask(t *testing.T) {
	f := empty(t)
	list := fsop.NewACL(fsop.ACLEntry{Tag: fsop.ACLOwner}, fsop.ACLEntry{Tag: fsop.ACLOwningGroup}, fsop.ACLEntry{Tag: fsop.ACLOther}).WithMode(0o770)
	kit.Must(t, f.set("setfacl", "/", how{}, fsop.SetAttrs{DefaultACL: &list}), util.WriteFile(f, "d/x", nil, 0o666))
	if d, x := must(f.Stat("d")).Mode(), must(f.Stat("d/x")).Mode(); d.Perm() != 0o770 || x != 0o660 {
		t.Errorf("the modes are %v and %v", d, x)
	}
}

func TestEqualHistoriesGiveDifferentHandles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if a, b := must(empty(t).Create("x")).(*file), must(empty(t).Create("x")).(*file); a.handle == b.handle {
			t.Errorf("both files have the handle %v", a.handle)
		}
	})
}

func TestRemovedFileLastsWhileItIsOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := empty(t)
		age := func() {
			for range 30 {
				time.Sleep(20 * time.Second)
				kit.Must(t, f.Chmod("/", 0o777)) // changes let files expire
			}
		}
		x := must(f.Create("x"))
		kit.Must(t, second(x.Write([]byte("ab"))), f.Remove("x"))
		age()
		kit.Must(t, x.Lock(), second(x.Write([]byte("cd"))), x.Truncate(3), second(x.Seek(-3, io.SeekEnd)))
		if got := string(must(io.ReadAll(x))); got != "abc" {
			t.Errorf("read %q", got)
		}
		kit.Must(t, x.Close())
		age()
		if err := f.call.do(&fsop.GetAttr{Object: x.(*file).handle.Removed()}); !errors.Is(err, syscall.ESTALE) {
			t.Errorf("the closed file is still there: %v", err)
		}
	})
}

func TestConcurrentAppendsLoseNothing(t *testing.T) {
	f := empty(t)
	var all sync.WaitGroup
	for i := range 8 {
		all.Go(func() {
			log := must(f.OpenFile("a/b/log", os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o666))
			for range 200 {
				must(fmt.Fprint(log, i))
			}
		})
	}
	all.Wait()
	if size := must(f.Stat("a/b/log")).Size(); size != 1600 {
		t.Errorf("the log has %d of 1600 bytes", size)
	}
}

func TestLockWaitsForOtherFiles(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := empty(t)
		open := func() billy.File { return must(f.mount.As(kit.Within(t, time.Minute), f.user, 0).Create("x")) }
		first := open()
		kit.Must(t, first.Lock(), first.Lock())
		expect(t, open().Lock(), context.DeadlineExceeded)
		waiter := open()
		time.AfterFunc(time.Second, func() { _ = waiter.Close() })
		expect(t, waiter.Lock(), fs.ErrClosed)
		next := open()
		kit.Must(t, first.Close(), next.Lock(), next.Unlock(), open().Lock()) // first's context is over
		expect(t, first.Unlock(), fs.ErrClosed)
	})
}

func TestWritesFailAfterALostLock(t *testing.T) {
	f := empty(t)
	x := must(f.Create("x"))
	kit.Must(t, x.Lock(), f.mount.release(t.Context(), *x.(*file).holder.Load()))
	expect(t, second(x.Write([]byte("late"))), syscall.ENOLCK)
	expect(t, x.Lock(), syscall.ENOLCK) // although it is free
	kit.Must(t, x.Unlock(), x.Lock(), second(x.Write([]byte("again"))))
}

// encoded is a backend that stays at its feature level, and gets operations as replicas do.
type encoded struct {
	sync.Mutex
	fs *fsstate.FS
}

func (b *encoded) Invoke(_ context.Context, op *fsop.Op) (fsop.Result, *fsop.Answer, error) {
	b.Lock()
	defer b.Unlock()
	answer, reply := fsop.CutAnswer(b.fs.Execute(fsop.LocalFrontEnd, fsop.AppendOp(fsop.AppendArrival(nil, op.Arrival), op), fsstate.Pages{}, 1e18))
	result, err := fsop.DecodeResult(op.Args.Kind(), reply)
	return result, answer, err
}

func TestEveryFeatureLevel(t *testing.T) {
	for level := fsop.LevelOldest; level <= fsop.LevelNewest; level++ {
		backend := &encoded{fs: fsstate.New(fsstate.Config{Mode: 0o777, FeatureLevel: level})}
		m := must(New(t.Context(), t.Context(), backend, "/", "test", slog.New(slog.DiscardHandler)))
		f := m.As(kit.Within(t, time.Minute), fsop.Cred{UID: 5, GIDs: make([]uint32, 20)}, 0o027)
		x := must(f.Create("d/x"))
		kit.Must(t, x.Lock(), x.Lock(), second(x.Write([]byte("abc"))), x.Close(), must(f.Open("d/x")).Lock())
		if got := describe(must(f.Stat("d")), must(f.Stat("d/x"))); got != " ddrwxr-x--- x-rw-r-----3" {
			t.Errorf("level %d has%s", level, got)
		}
		kit.Must(t, m.Close())
	}
}
