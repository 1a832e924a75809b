package dump

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"

	"bfsd/fsstate"
	"bfsd/internal/backup"
	"bfsd/internal/mirror"
	"bfsd/internal/spill"
	"bfsd/internal/tree"
	"bfsd/replica"
	"bfsd/replica/wire"
)

// openMirror is Open for the directory of a mirror. Its pages stay where they are.
func (c Import) openMirror() (Source, error) {
	r, err := mirror.OpenReader(c.Archive)
	if err != nil {
		return Source{}, c.explain(err)
	}
	return Source{mirror: r, Pages: spill.In(r, c.place())}, nil
}

var errStopped = errors.New("the state took no more pairs")

// loadMirror reads a mirror's state, and checks it against its own root.
func loadMirror(ctx context.Context, in Source, progress Progress) (*backup.Backup, error) {
	set, finish := progress("checking")
	defer finish()
	r, state := in.mirror, fsstate.New(fsstate.Config{})
	state.CachePages(in.Pages, pagesAtHand)
	var done uint64
	var unread error
	err := state.Load(func(yield func(key, value []byte) bool) {
		unread = r.Pairs(func(k tree.Key, value []byte, at int64) error {
			key := k.Append(nil)
			done += uint64(len(key) + len(value))
			set(done, r.Root.Size)
			err := cmp.Or(ctx.Err(), in.Pages.Keep(key, value, at))
			if err == nil && !yield(key, value) {
				return errStopped
			}
			return err
		})
	})
	if unread != nil && !errors.Is(unread, errStopped) {
		return nil, unread
	}
	if err != nil {
		return nil, err
	}
	if root := state.Root(); root != r.Root.Digest {
		return nil, fmt.Errorf("%w: the root of its files is %x, but %x in its head", tree.ErrDamaged, root, r.Root.Digest)
	}
	manifest := backup.Manifest{Sequence: r.Sequence, Root: r.Root.Digest, Certificate: r.Certificate, Chain: r.Chain, Taken: r.Taken}
	return &backup.Backup{Manifest: manifest, ClusterFile: r.ClusterFile, State: state}, nil
}

// readMirror is Read for a mirror.
func (c Import) readMirror(ctx context.Context, in Source, progress Progress) (*backup.Backup, error) {
	b, err := loadMirror(ctx, in, progress)
	if err != nil {
		return nil, c.explain(err)
	}
	s := b.State.Snapshot()
	defer s.Release()
	if problems := fsstate.Check(s); len(problems) > 0 {
		return nil, c.damaged(fmt.Errorf("its file system has %d problems; the first: %w", len(problems), problems[0]))
	}
	return b, nil
}

// fromMirror writes the archive of a mirror's state.
func (c Export) fromMirror(ctx context.Context) (*Exported, error) {
	source := Import{Archive: c.Mirror, Trust: c.Trust, Check: c.Output == "-", Dir: filepath.Dir(c.Output)}
	in, err := source.openMirror()
	if err != nil {
		return nil, err
	}
	defer in.Release()
	b, err := loadMirror(ctx, in, c.Progress)
	if err != nil {
		return nil, source.explain(err)
	}
	if _, _, err := source.Verify(b); err != nil {
		return nil, err
	}
	m := &b.Manifest
	at := wire.CheckpointRef{Seq: wire.Seq(m.Sequence), Root: m.Root}
	from := origin{stored: replica.Stored{CheckpointRef: at, Signed: at.Seq}, certificate: m.Certificate, taken: m.Taken}
	if from.history, err = decodeHistory(b.ClusterFile, m.Chain); err != nil {
		return nil, err
	}
	return c.archive(ctx, from, b.ClusterFile, b.State, in.Pages)
}
