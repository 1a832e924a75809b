package dump

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"

	"bfsd/internal/admin/backup"
	"bfsd/internal/admin/mirror"
	"bfsd/internal/base/terminal"
	"bfsd/internal/base/tree"
	"bfsd/internal/server/fsservice"
	"bfsd/internal/server/spill"
)

// Restore describes a backup to read, by the flags of bfsd backup restore. The steps are Open, Read,
// Verify and NewCluster.
type Restore struct {
	Archive string // "-": standard input; a directory is a mirror
	Check   bool   // no cluster will be made
	Trust   string // path of the old cluster.toml; "": believe the one in the archive
	Dir     string // of the new cluster

	DropUnsigned bool // read the last signed checkpoint of a stopped replica's archive

	Tell func(warning string) // may be nil
}

// Source is an open archive or mirror. A state that was read from it is usable until Release.
type Source struct {
	*os.File

	mirror *mirror.Reader // in place of the file
	size   uint64         // 0: not known
	Pages  *spill.Pages   // of the state
}

// Release closes the archive, and removes the temporary file.
func (s Source) Release() {
	_ = s.Pages.Close()
	if s.mirror != nil {
		s.mirror.Close()
	} else if s.File != os.Stdin {
		_ = s.Close()
	}
}

// Open opens the archive. Pages that leave memory are read from it again, unless it is compressed
// or comes through a pipe.
func (c Restore) Open() (in Source, err error) {
	if err := c.checkPaths(); err != nil {
		return in, err
	}
	in.File = os.Stdin
	if c.Archive != "-" {
		if info, err := os.Stat(c.Archive); err == nil && info.IsDir() {
			return c.openMirror()
		}
		if in.File, err = os.Open(c.Archive); err != nil {
			return in, fmt.Errorf("opening the backup: %w", err)
		}
	}
	if info, err := in.Stat(); err == nil && info.Mode().IsRegular() {
		if begin, err := in.Seek(0, io.SeekCurrent); err == nil {
			in.size = uint64(max(info.Size()-begin, 0))
			if file := io.NewSectionReader(in, begin, math.MaxInt64-begin); !backup.Compressed(file) {
				in.Pages = spill.In(file, c.place())
				return in, nil
			}
		}
	}
	in.Pages = spill.Beside(c.place())
	return in, nil
}

// checkPaths finds a wrong --trust or --dir before the archive is read, which may take hours.
func (c Restore) checkPaths() error {
	if c.Trust != "" {
		if _, err := c.trustedFile(); err != nil {
			return err
		}
	}
	if c.Check {
		return nil
	}
	if err := checkWritable(c.place().Dir()); err != nil {
		return fmt.Errorf("writing the new cluster to %s: %w; choose another --dir", terminal.Quote(c.Dir), err)
	}
	return nil
}

// place says where temporary files go: to the disk of the new cluster, if there is one. The index may
// also lie beside the backup.
func (c Restore) place() spill.Place {
	place := spill.Place{Warn: c.Tell}
	if !c.Check {
		place.Output = nearestDir(c.Dir)
	}
	info, err := os.Stat(c.Archive)
	if c.Archive != "-" && err == nil && (info.IsDir() || info.Mode().IsRegular()) {
		place.Input = nearestDir(c.Archive)
	}
	return place
}

// nearestDir returns path if that is a directory, or else the nearest one above it.
func nearestDir(path string) string {
	for dir := filepath.Clean(path); ; dir = filepath.Dir(dir) {
		info, err := os.Stat(dir)
		if (err == nil && info.IsDir()) || dir == filepath.Dir(dir) {
			return dir
		}
	}
}

// Read reads the backup, and checks it against its own root. Only Verify proves that root.
func (c Restore) Read(ctx context.Context, in Source, progress Progress) (_ *backup.Backup, err error) {
	defer fsservice.CatchLostPage(&err)
	c.warnOfSpace(in)
	if in.mirror != nil {
		return c.readMirror(ctx, in, progress)
	}
	set, finish := progress("checking")
	defer finish()
	b, err := backup.Read(io.TeeReader(in, &counter{ctx: ctx, report: func(n uint64) { set(n, in.size) }}), backup.Options{
		Pages: in.Pages, Memory: pagesAtHand, Check: c.Check, Signed: c.DropUnsigned,
	})
	if ctx.Err() != nil { // Ctrl-C also ends the writer of a pipe, which looks like damage
		return nil, ctx.Err()
	}
	if err != nil {
		return nil, c.explain(err)
	}
	return b, nil
}

// explain names the source of an error, and gives damage its exit code.
func (c Restore) explain(err error) error {
	if errors.Is(err, backup.ErrDamaged) || errors.Is(err, tree.ErrDamaged) {
		return c.damaged(err)
	}
	return fmt.Errorf("%s: %w", terminal.Quote(c.Archive), err)
}
