package billyfs

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/go-git/go-billy/v5/util"

	"bfsd/fsstate"
	"bfsd/fsstate/fsop"
	"bfsd/internal/test/kit"
	"bfsd/internal/test/tier"
	"bfsd/nfs"
)

// counting is a backend that counts its calls.
type counting struct {
	nfs.Backend
	calls map[fsop.Kind]int
}

func (b counting) Invoke(ctx context.Context, op *fsop.Op) (fsop.Result, *fsop.Answer, error) {
	b.calls[op.Args.Kind()]++
	return b.Backend.Invoke(ctx, op)
}

func TestACopyTakesFewCalls(t *testing.T) {
	tier.Slow(t)
	synctest.Test(t, func(t *testing.T) {
		backend := counting{nfs.NewLocal(fsstate.New(fsstate.Config{Mode: 0o777}), time.Now), map[fsop.Kind]int{}}
		m := must(New(t.Context(), t.Context(), backend, "/", "test", slog.New(slog.DiscardHandler)))
		defer m.Close()
		f, data := m.As(t.Context(), fsop.Cred{}, 0), make([]byte, 8<<20)
		must(rand.NewChaCha8([32]byte{}).Read(data))
		var back bytes.Buffer
		in := must(io.Copy(must(f.Create("x")), struct{ io.Reader }{bytes.NewReader(data)}))
		out := must(io.Copy(&back, must(f.Open("x"))))
		if in != 8<<20 || out != in || !bytes.Equal(back.Bytes(), data) {
			t.Errorf("%d bytes were written and %d read, or others", in, out)
		}
		if backend.calls[fsop.KindWrite] > 8 || backend.calls[fsop.KindRead] > 9 {
			t.Errorf("the calls are %v", backend.calls)
		}
	})
}

func TestACopyHoldsNothingBackAndReportsEachError(t *testing.T) {
	withTrouble(t, func(t *testing.T, within func(time.Duration) *FS) {
		f, broken := within(time.Minute), errors.New("broken")
		r, w := io.Pipe()
		go func() {
			must(io.WriteString(w, "first line"))
			time.Sleep(time.Second) // simulated
			if got := string(must(util.ReadFile(f, "x"))); got != "first line" {
				t.Errorf("while the source is idle, the file has %q", got)
			}
			w.CloseWithError(broken)
		}()
		if n, err := io.Copy(must(f.Create("x")), r); n != 10 || !errors.Is(err, broken) {
			t.Errorf("the copy of a broken source gives %d, %v", n, err)
		}
		x := must(f.Create("x"))
		expect(t, second(io.Copy(x, iotest.DataErrReader(strings.NewReader("full")))), syscall.ENOSPC)
		expect(t, x.Close(), syscall.ENOSPC)
	})
}

func TestReadsFollowTheContractsOfPackageIO(t *testing.T) {
	f := empty(t)
	for _, size := range []int{0, 1, 1000} {
		data := bytes.Repeat([]byte("abc"), size)
		kit.Must(t, util.WriteFile(f, "x", data, 0o666))
		kit.Must(t, iotest.TestReader(must(f.Open("x")), data))
	}
	x, grown := must(f.Open("x")), bytes.Repeat([]byte("xyz"), fsop.SmallFileMax)
	kit.Must(t, util.WriteFile(f, "x", grown, 0o666))
	if !bytes.Equal(must(io.ReadAll(x)), grown) {
		t.Error("a file that has grown since it was opened has other bytes")
	}
}
