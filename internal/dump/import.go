package dump

import (
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"

	"bfsd/internal/backup"
	"bfsd/internal/exit"
	"bfsd/internal/fsservice"
	"bfsd/internal/spill"
	"bfsd/replica"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

// Import describes a backup to read, by the flags of bfsd import. The steps are Open, Read, Verify
// and NewCluster.
type Import struct {
	Archive string // "-": standard input
	Check   bool   // no cluster will be made
	Trust   string // path of the old cluster.toml; "": believe the one in the archive
	Dir     string // of the new cluster
}

// Source is an open archive. A state that was read from it is usable until Release.
type Source struct {
	*os.File

	size  uint64       // 0: not known
	Pages *spill.Pages // of the state
}

// Release closes the archive, and removes the temporary file.
func (s Source) Release() {
	_ = s.Pages.Close()
	if s.File != os.Stdin {
		_ = s.Close()
	}
}

// Open opens the archive. Pages that leave memory are read from it again, unless it is compressed
// or comes through a pipe.
func (c Import) Open() (in Source, err error) {
	in.File = os.Stdin
	if c.Archive != "-" {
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

// place is a directory for files that do not fit into memory: on the disk of the new cluster, which
// has room for them.
func (c Import) place() string {
	if c.Check {
		return os.TempDir()
	}
	for dir := filepath.Clean(c.Dir); ; dir = filepath.Dir(dir) {
		if info, err := os.Stat(dir); err == nil && info.IsDir() || dir == filepath.Dir(dir) {
			return dir
		}
	}
}

// Read reads the backup, and checks it against its own root. Only Verify proves that root.
func (c Import) Read(in Source, progress Progress) (_ *backup.Backup, err error) {
	defer fsservice.CatchLostPage(&err)
	set, finish := progress("checking")
	defer finish()
	b, err := backup.Read(io.TeeReader(in, &counter{report: func(n uint64) { set(n, in.size) }}), backup.Options{
		Pages: in.Pages, Memory: pagesAtHand, Check: c.Check, Signed: c.Trust != "",
	})
	if errors.Is(err, backup.ErrDamaged) {
		return nil, exit.With(exit.Damaged, fmt.Errorf("%s: %w", c.Archive, err))
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", c.Archive, err)
	}
	return b, nil
}

// Verify checks the signatures of the state, and says in words who vouches for it. It returns the
// old cluster's configuration, preferably the trusted copy: the one in the archive is not signed,
// and its names decide which front end gets which exports.
func (c Import) Verify(b *backup.Backup) (*config.Cluster, string, error) {
	old, err := config.Parse(b.ClusterFile)
	if err != nil {
		return nil, "", exit.With(exit.Damaged, fmt.Errorf("%s: the cluster.toml in it: %w", c.Archive, err))
	}
	trusted := old
	if c.Trust != "" {
		if _, err := os.Stat(c.Trust); err != nil {
			return nil, "", fmt.Errorf("looking for the old cluster's cluster.toml (--trust): %w", err)
		}
		if trusted, err = config.Load(c.Trust); err != nil {
			return nil, "", err
		}
	}
	if trusted.ID != old.ID {
		return nil, "", exit.With(exit.Damaged, fmt.Errorf("%s is a backup of cluster %v, %s is of cluster %v", c.Archive, old.ID, c.Trust, trusted.ID))
	}
	m := &b.Manifest
	at := wire.CheckpointRef{Seq: wire.Seq(m.Sequence), Root: m.Root}
	by, err := c.signers(old, trusted, at, m.Certificate)
	if err != nil {
		return nil, "", err
	}
	return trusted, by, nil
}

// signers checks the certificate of a backup, and says in words who vouches for it. A backup that
// is whole but that the trusted configuration cannot prove is not called damaged.
func (c Import) signers(old, trusted *config.Cluster, at wire.CheckpointRef, certificate [][]byte) (string, error) {
	if len(certificate) == 0 && c.Trust != "" {
		return "", fmt.Errorf("%s is whole, but nobody signed it: it has a single snapshot (bfsd export --snapshot), or changes that only the disk of one replica had (--stopped); if you trust where it comes from, leave out --trust", c.Archive)
	}
	if len(certificate) == 0 {
		return "signed by nobody: it has a single snapshot, or its last changes are as the disk of one replica had them", nil
	}
	proof, err := replica.VerifyCertificate(trusted, at, certificate)
	if err == nil && c.Trust == "" {
		return fmt.Sprintf("signed by %s, whose keys are as the backup itself says", ListReplicas(proof)), nil
	}
	if err == nil {
		return fmt.Sprintf("signed by %s, whose keys are as %s says", ListReplicas(proof), c.Trust), nil
	}
	signed, own := replica.VerifyCertificate(old, at, certificate)
	if own != nil || c.Trust == "" {
		return "", exit.With(exit.Damaged, fmt.Errorf("%s: %w", c.Archive, err))
	}
	replaced := slices.DeleteFunc(signed, func(a wire.Attestation) bool {
		return old.Replicas[a.Sender()].Key == trusted.Replicas[a.Sender()].Key
	})
	return "", fmt.Errorf("%s is whole, but %s cannot prove who made it: the keys of %s, which signed it, are others there. If these have been replaced since, "+
		"give --trust a cluster.toml from the time of the backup. Without --trust, the copy in the backup is used, which reveals no forgery", c.Archive, c.Trust, ListReplicas(replaced))
}
