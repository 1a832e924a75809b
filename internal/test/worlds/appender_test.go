package worlds

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"slices"
	"time"

	"github.com/go-git/go-billy/v5/util"

	"bfsd/fsstate/fsop"
	"bfsd/internal/client/fsclient"
	"bfsd/internal/test/world"
	"bfsd/nfs/billyfs"
)

// appender is a team's Go program. It appends to a journal with a deadline. After a missed one it
// writes the journal anew or appends a mark, and the abandoned append must not change that.
type appender struct {
	*team
	files   *billyfs.Mount
	content []byte // of the journal, between steps
}

const (
	journal    = "journal"
	journalMax = 64 << 10 // bytes; a longer one is written anew
)

// newAppender connects as files.Open does, whose network only its own tests can replace.
func (t *team) newAppender() *appender {
	w := t.w
	backend := fsclient.Cached(w.Client("user"), fsop.FrontEnd(w.Identity("user").Principal.ID))
	files, err := billyfs.New(w.Context(), w.T.Context(), backend, w.layout.home, "appender", slog.New(slog.DiscardHandler))
	w.Must(err)
	w.T.Cleanup(func() { _ = files.Close() }) // it holds no lock
	a := &appender{team: t, files: files}
	w.Must(util.WriteFile(a.within(w.Context()), journal, nil, 0o644))
	return a
}

func (a *appender) within(ctx context.Context) *billyfs.FS {
	return a.files.As(ctx, fsop.Cred{UID: teamUID, GID: teamUID}, 0)
}

func (a *appender) step(ctx context.Context, rng *rand.Rand) error {
	err := a.inTurn(ctx, besideOthers, func() error { return a.appendRecord(ctx, rng) })
	if err != nil {
		return fmt.Errorf("at %s, the Go program: %w", a.limit.kind, err)
	}
	return nil
}

// appendRecord ends with a change whose result is known, so it takes no space after its turn.
func (a *appender) appendRecord(ctx context.Context, rng *rand.Rand) error {
	if err := a.checkAppended(ctx, nil, nil); err != nil {
		return err
	}
	record := noise(rng.Int(), world.Span(rng, 8<<10, 64<<10))
	written, err := a.write(ctx, os.O_APPEND, record, world.Span(rng, time.Millisecond, 50*time.Millisecond))
	abandoned := errors.Is(err, context.Canceled)
	if err != nil && !abandoned {
		return err
	}
	a.content = append(a.content, written...)
	if abandoned {
		a.met.abandonedAppends.Add(1)
	}
	mark := noise(rng.Int(), 100)
	if len(a.content) > journalMax || rng.IntN(3) != 0 {
		a.content, err = a.write(ctx, os.O_TRUNC, mark, world.Timeout)
		return err
	}
	if !abandoned {
		return nil
	}
	mark, err = a.write(ctx, os.O_APPEND, mark, world.Timeout)
	if err != nil {
		return err
	}
	return a.checkAppended(ctx, record[len(written):], mark)
}

// write returns the confirmed part of data. A refusal by the limit is no error. The timeout begins
// when the journal is open.
func (a *appender) write(ctx context.Context, flag int, data []byte, timeout time.Duration) ([]byte, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	f, err := a.within(ctx).OpenFile(journal, os.O_WRONLY|flag, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close() // it repeats the error of Write
	deadline := time.AfterFunc(timeout, cancel)
	defer deadline.Stop()
	n, err := f.Write(data)
	a.w.Tracef("the Go program writes %d of %d bytes (appending: %v): %v", n, len(data), flag == os.O_APPEND, err)
	if err == nil && n < len(data) {
		return nil, fmt.Errorf("a write of %d bytes returns %d without an error", len(data), n)
	}
	if a.limit.refusesWrite(err) {
		return data[:n], nil
	}
	return data[:n], err
}

// checkAppended expects the known content, a prefix of the abandoned bytes, and then the confirmed ones.
func (a *appender) checkAppended(ctx context.Context, abandoned, confirmed []byte) error {
	got, err := util.ReadFile(a.within(ctx), journal)
	if err != nil {
		return err
	}
	known := len(a.content) + len(confirmed)
	executed := min(max(len(got)-known, 0), len(abandoned))
	a.content = slices.Concat(a.content, abandoned[:executed], confirmed)
	if !bytes.Equal(got, a.content) {
		return fmt.Errorf("%s has %d bytes, which differ from the %d confirmed ones", journal, len(got), known)
	}
	return nil
}

func (a *appender) checkBy(ctx context.Context, m mount) error {
	return checkContent(ctx, m, journal, a.content)
}
