package dump

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"path/filepath"

	"bfsd/fsstate"
	"bfsd/internal/admin/backup"
	"bfsd/internal/admin/mirror"
	"bfsd/internal/base/terminal"
	"bfsd/internal/base/tree"
	"bfsd/internal/server/spill"
	"bfsd/replica"
	"bfsd/replica/wire"
)

// openMirror is Open for the directory of a mirror. Its pages stay where they are.
func (c Restore) openMirror() (Source, error) {
	r, err := mirror.OpenReader(c.Archive)
	if err != nil {
		return Source{}, c.explain(err)
	}
	return Source{mirror: r, Pages: spill.In(r, c.place())}, nil
}

var errStopped = errors.New("the state took no more pairs")

// pairsOf returns the pairs of a walk through a mirror, for a state whose pages stay there. *unread
// gets the walk's error.
func pairsOf(ctx context.Context, in Source, set func(done, total uint64), unread *error, walk func(func(tree.Key, []byte, int64) error) error) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		var done uint64
		err := walk(func(k tree.Key, value []byte, at int64) error {
			key := k.Append(nil)
			done += uint64(len(key) + len(value))
			set(done, in.mirror.Root.Size)
			err := cmp.Or(ctx.Err(), in.Pages.Keep(key, value, at))
			if err == nil && !yield(key, value) {
				return errStopped
			}
			return err
		})
		if !errors.Is(err, errStopped) {
			*unread = err
		}
	}
}

// loadMirror reads a mirror's state, and checks it against its own root.
func loadMirror(ctx context.Context, in Source, progress Progress) (*backup.Backup, error) {
	set, finish := progress("checking")
	defer finish()
	b := emptyBackup(in)
	var unread error
	err := b.State.Load(pairsOf(ctx, in, set, &unread, in.mirror.Pairs))
	if err := cmp.Or(unread, err); err != nil {
		return nil, err
	}
	if root := b.State.Root(); root != b.Manifest.Root {
		return nil, fmt.Errorf("%w: the root of its files is %x, but %x in its head", tree.ErrDamaged, root, b.Manifest.Root)
	}
	return b, nil
}

// emptyBackup describes a mirror's state, which is still to be loaded.
func emptyBackup(in Source) *backup.Backup {
	r, state := in.mirror, fsstate.New(fsstate.Config{})
	state.CachePages(in.Pages, pagesAtHand)
	manifest := backup.Manifest{Sequence: r.Sequence, Root: r.Root.Digest, Certificate: r.Certificate, Chain: r.Chain, Taken: r.Taken}
	return &backup.Backup{Manifest: manifest, ClusterFile: r.ClusterFile, State: state}
}

// salvageMirror reads what is left of a mirror's state. The manifest is that of the whole one.
func (c Create) salvageMirror(ctx context.Context, in Source) (*backup.Backup, *losses, error) {
	set, finish := c.Progress("salvaging")
	defer finish()
	b, lost := emptyBackup(in), &losses{warning: "no signature proves the other files"}
	var unread error
	rebuilt, closed, err := b.State.Salvage(pairsOf(ctx, in, set, &unread, func(yield func(tree.Key, []byte, int64) error) error {
		return in.mirror.Remains(yield, lost.addGap)
	}), func(from, to []byte) bool { return lost.gaps.touch(tree.ParseKey(from), tree.ParseKey(to)) })
	if err := cmp.Or(unread, err); err != nil {
		return nil, nil, err
	}
	if lost.gaps == nil && b.State.Root() != b.Manifest.Root {
		return nil, nil, fmt.Errorf("%w: it lacks nothing, but has other files than its head says", tree.ErrDamaged)
	}
	if rebuilt {
		lost.warning += ". More than pages are lost, so the backup has no snapshots, and files that have lost their names are in /lost+found"
	}
	if closed {
		lost.warning += ". A cluster made from it allows nobody until bfsd export-policy set says whom, and may lack write-once directories"
	}
	return b, lost, nil
}

// readMirror is Read for a mirror.
func (c Restore) readMirror(ctx context.Context, in Source, progress Progress) (*backup.Backup, error) {
	b, err := loadMirror(ctx, in, progress)
	if err != nil {
		return nil, c.explain(err)
	}
	s := b.State.Snapshot()
	defer s.Release()
	if problems := fsstate.Check(s); len(problems) > 0 {
		return nil, c.damaged(fmt.Errorf("its file system has %s; the first: %w", terminal.Count(len(problems), "problem"), problems[0]))
	}
	return b, nil
}

// fromMirror writes the archive of a mirror's state.
func (c Create) fromMirror(ctx context.Context) (*Created, error) {
	source := Restore{Archive: c.Mirror, Trust: c.Trust, Check: c.Output == "-", Dir: filepath.Dir(c.Output), Tell: c.Tell}
	in, err := source.openMirror()
	if err != nil {
		return nil, err
	}
	defer func() { in.Release() }()
	var lost *losses
	b, err := loadMirror(ctx, in, c.Progress)
	if errors.Is(err, tree.ErrDamaged) {
		c.Tell("the mirror is damaged, so this saves what is left; while the cluster runs, bfsd mirror --verify repairs it")
		_ = in.Pages.Close() // they have a part of the state
		in.Pages = spill.In(in.mirror, source.place())
		b, lost, err = c.salvageMirror(ctx, in)
	}
	if err != nil {
		return nil, source.explain(err)
	}
	if _, _, err := source.Verify(b); err != nil {
		return nil, err
	}
	m := &b.Manifest
	at := wire.CheckpointRef{Seq: wire.Seq(m.Sequence), Root: m.Root}
	from := origin{stored: replica.Stored{CheckpointRef: at, Signed: at.Seq}, certificate: m.Certificate, taken: m.Taken, lost: lost}
	if root := b.State.Root(); root != m.Root {
		from.stored.Root, from.certificate = root, nil
	}
	if from.history, err = decodeHistory(b.ClusterFile, m.Chain); err != nil {
		return nil, err
	}
	return c.archive(ctx, from, b.ClusterFile, b.State, in.Pages)
}
