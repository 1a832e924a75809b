package billyfs

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/go-git/go-billy/v5"
	"github.com/go-git/go-billy/v5/util"

	"bfsd/fsstate/fsop"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
)

// go-git reads a pack through a second file while it writes it.
func TestSmallWritesShareOperationsBesideAReader(t *testing.T) {
	withRemote(t, true, func(t *testing.T, m remoteMount) {
		writer, reader := must(m.patient.Create("pack")), must(m.patient.Open("pack"))
		var all []byte
		for i := range 300 {
			piece, got := bytes.Repeat([]byte{byte(i)}, 4000), make([]byte, 4096)
			must(writer.Write(piece))
			if n := must(reader.Read(got)); !bytes.Equal(got[:n], piece) {
				t.Fatalf("piece %d is read as %d other bytes", i, n)
			}
			all = append(all, piece...)
		}
		kit.Must(t, writer.Close())
		expectText(t, m.other, "pack", string(all))
		if n := m.remote.writes.Load(); n != 2 {
			t.Errorf("%d bytes took %d writes", len(all), n)
		}
	})
}

func TestWhatFlushesABuffer(t *testing.T) {
	for name, flush := range map[string]func(remoteMount, *file) error{
		"close":       func(_ remoteMount, x *file) error { return x.Close() },
		"sync":        func(_ remoteMount, x *file) error { return x.Sync() },
		"lock":        func(_ remoteMount, x *file) error { return x.Lock() },
		"unlock":      func(_ remoteMount, x *file) error { return x.Unlock() },
		"read":        func(_ remoteMount, x *file) error { return second(x.ReadAt(make([]byte, 1), 0)) },
		"fstat":       func(_ remoteMount, x *file) error { return second(x.Stat()) },
		"rename":      func(m remoteMount, _ *file) error { return m.patient.Rename("x", "y") },
		"chtimes":     func(m remoteMount, _ *file) error { return m.patient.Chtimes("x", time.Now(), time.Now()) },
		"listing":     func(m remoteMount, _ *file) error { return second(fs.ReadDir(m.patient.Standard(), ".")) },
		"mount's end": func(m remoteMount, _ *file) error { return m.Close() },
		"time":        func(remoteMount, *file) error { time.Sleep(bufferFor + time.Second); return nil },
	} {
		t.Run(name, func(t *testing.T) {
			for _, flag := range []int{0, os.O_APPEND} {
				withRemote(t, true, func(t *testing.T, m remoteMount) {
					x := must(m.patient.OpenFile("x", os.O_RDWR|os.O_CREATE|flag, 0o666)).(*file)
					seen := must(m.other.Open("x"))
					kit.Must(t, x.Lock(), second(io.WriteString(x, "a")), second(io.WriteString(x, "b")))
					before := must(io.ReadAll(seen))
					kit.Must(t, flush(m, x))
					if after := must(io.ReadAll(seen)); len(before) > 0 || string(after) != "ab" {
						t.Errorf("another mount reads %q before and %q after", before, after)
					}
				})
			}
		})
	}
}

// The lock is lost, so the flush is refused.
func TestAFailedFlushFailsItsFileUntilItIsClosed(t *testing.T) {
	withRemote(t, true, func(t *testing.T, m remoteMount) {
		kit.Must(t, util.WriteFile(m.patient, "page", []byte("old"), 0o666))
		lose := func(name string) *file {
			x := must(m.patient.Create(name)).(*file)
			kit.Must(t, x.Lock(), second(io.WriteString(x, "new")), m.release(t.Context(), *x.holder.Load()))
			return x
		}
		x := lose("tmp")
		expect(t, m.patient.Rename("tmp", "page"), syscall.ENOLCK)
		expectText(t, m.other, "page", "old")
		expect(t, x.Unlock(), syscall.ENOLCK)
		expect(t, x.Sync(), syscall.ENOLCK)
		expect(t, second(x.ReadAt(make([]byte, 1), 0)), syscall.ENOLCK)
		expect(t, second(io.WriteString(x, "more")), syscall.ENOLCK)
		expect(t, x.Close(), syscall.ENOLCK)
		kit.Must(t, m.patient.Rename("tmp", "empty"))
		expect(t, lose("closed").Close(), syscall.ENOLCK)
		lose("left open")
		expect(t, m.Close(), syscall.ENOLCK)
	})
}

func TestAReaderThatGivesUpOnAFlushLosesNoWrite(t *testing.T) {
	withRemote(t, true, func(t *testing.T, m remoteMount) {
		x, hasty := must(m.patient.Create("x")), must(m.with(kit.Within(t, time.Second)).Standard().Open("x"))
		must(io.WriteString(x, "text"))
		m.remote.failFor(time.Minute)
		expectAfter(t, 900*time.Millisecond, func() { expect(t, second(hasty.Stat()), context.DeadlineExceeded) })
		kit.Must(t, x.Close())
		expectText(t, m.other, "x", "text")
	})
}

func TestConcurrentBufferedAppendsStayWhole(t *testing.T) {
	withRemote(t, true, func(t *testing.T, m remoteMount) {
		var all sync.WaitGroup
		for i := range 4 {
			all.Go(func() {
				log := must(m.patient.OpenFile("log", os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o666))
				for range 50 {
					must(fmt.Fprintln(log, "line", i))
					time.Sleep(time.Duration(i) * time.Millisecond)
				}
				must(0, log.Close())
			})
		}
		all.Wait()
		text := string(must(util.ReadFile(m.other, "log")))
		for i := range 4 {
			if n := strings.Count(text, fmt.Sprintln("line", i)); n != 50 {
				t.Errorf("the log has %d of the 50 lines of writer %d", n, i)
			}
		}
	})
}

func TestBuffersHaveALimit(t *testing.T) {
	tier.Slow(t)
	withRemote(t, true, func(t *testing.T, m remoteMount) {
		const fit = bufferedMax / (fsop.IOMax - 1)
		data := make([]byte, fsop.IOMax-1)
		var open []billy.File
		for i := range fit + 2 {
			open = append(open, must(m.patient.Create(fmt.Sprint(i))))
			must(open[i].Write(data))
		}
		if n := m.remote.writes.Load(); n != 2 {
			t.Errorf("%d writes were not buffered, want 2", n)
		}
		kit.Must(t, open[0].Close(), second(open[fit].Write(data)))
		if n := m.remote.writes.Load(); n != 3 {
			t.Errorf("after a flush, %d writes were sent, want 3", n)
		}
	})
}

func TestAFileWithOSyncIsNotBuffered(t *testing.T) {
	withRemote(t, true, func(t *testing.T, m remoteMount) {
		plain, synced := must(m.patient.Create("x")), must(m.patient.OpenFile("x", os.O_WRONLY|os.O_SYNC, 0))
		kit.Must(t, second(io.WriteString(plain, "older")), second(io.WriteString(synced, "new")))
		expectText(t, m.other, "x", "newer")
	})
}

func TestClosingALockSendsTheWritesOfOtherOpenFiles(t *testing.T) {
	withRemote(t, true, func(t *testing.T, m remoteMount) {
		writer := must(m.patient.Create("x"))
		ctx, cancel := context.WithCancel(t.Context())
		lock := must(m.with(ctx).OpenFile("x", os.O_RDWR, 0))
		kit.Must(t, lock.Lock(), second(io.WriteString(writer, "text")))
		kit.Must(t, lock.Close())
		expectText(t, m.other, "x", "text")

		lock = must(m.with(ctx).OpenFile("x", os.O_RDWR, 0))
		kit.Must(t, lock.Lock(), second(io.WriteString(writer, ", more")))
		cancel()
		m.remote.failFor(time.Second)
		kit.Must(t, lock.Unlock())
		expectText(t, m.other, "x", "text, more")
	})
}

func TestSyncReportsTheLostWritesOfOtherOpenFiles(t *testing.T) {
	withRemote(t, true, func(t *testing.T, m remoteMount) {
		writer, syncer := must(m.patient.Create("x")).(*file), must(m.patient.Open("x")).(*file)
		kit.Must(t, writer.Lock(), second(io.WriteString(writer, "text")), m.release(t.Context(), *writer.holder.Load()))
		expect(t, syncer.Sync(), syscall.ENOLCK)
	})
}

func TestAWriteDuringTheEndOfAMountIsStoredOrFails(t *testing.T) {
	withRemote(t, true, func(t *testing.T, m remoteMount) {
		x, y := must(m.patient.Create("x")), must(m.patient.Create("y"))
		must(io.WriteString(x, "early"))
		m.remote.failFor(2 * time.Second)
		written := make(chan int)
		time.AfterFunc(time.Second, func() {
			n, _ := io.WriteString(y, "late")
			written <- n
		})
		kit.Must(t, m.Close())
		expectText(t, m.other, "x", "early")
		if n := <-written; n > 0 {
			expectText(t, m.other, "y", "late")
		}
	})
}
