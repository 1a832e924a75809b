package dump

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"bfsd/fsstate"
	"bfsd/internal/backup"
	"bfsd/internal/clusterdir"
	"bfsd/internal/doctor"
	"bfsd/internal/exit"
	"bfsd/internal/fsservice"
	"bfsd/internal/operator"
	"bfsd/internal/spill"
	"bfsd/internal/terminal"
	"bfsd/replica"
	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/transfer"
	"bfsd/replica/wire"
)

// Progress begins to show a step. set gets bytes, with a total of 0 while that is unknown.
type Progress func(step string) (set func(done, total uint64), finish func())

// Export describes a backup to make. The first fields are the flags of bfsd export; the others are
// required.
type Export struct {
	Config   string
	Output   string // "-": Stdout
	Force    bool
	Newest   bool
	Stopped  *uint32 // the replica whose disk to read; nil: ask the running cluster
	Snapshot string
	Dir      string
	Timeout  time.Duration
	Key      string

	ReadKey  func(path string) (auth.Identity, error)
	Stdout   io.Writer
	Progress Progress
	Tell     func(reason string) // says why it waits, or warns
	Log      *slog.Logger
}

// Exported describes a complete archive. It is a good backup only if At.Missing is 0 and there are
// no Problems.
type Exported struct {
	At       replica.Stored   // the state that was read
	Signers  wire.Certificate // of At; empty if nobody has signed it
	Root     [32]byte         // of the archive: that of At, unless it has a single snapshot
	Bytes    uint64           // of the archive
	Files    uint64
	Problems []error // broken invariants of the file system
}

// Run writes the backup.
func (c Export) Run(ctx context.Context) (_ *Exported, err error) {
	defer fsservice.CatchLostPage(&err)
	cluster, err := config.Load(c.Config)
	if err != nil {
		return nil, err
	}
	clusterFile, err := os.ReadFile(c.Config)
	if err != nil {
		return nil, fmt.Errorf("reading the cluster file: %w", err)
	}
	if err := fsstate.CheckSnapshotName(c.Snapshot); c.Snapshot != "" && err != nil {
		return nil, exit.With(exit.Usage, fmt.Errorf("--snapshot %q: %w", c.Snapshot, err))
	}
	if err := c.free(); err != nil {
		return nil, err
	}
	if rules := fsstate.Rules(cluster.Rules); rules > fsstate.RulesNewest {
		return nil, &fsstate.RulesError{Rules: rules}
	}
	state := fsstate.New(fsservice.FirstConfig(cluster))
	pages := spill.Beside(c.place())
	defer pages.Close()
	var signed *backup.Checkpoint
	at, proof, release, err := c.fill(ctx, cluster, state, pages, func(at wire.CheckpointRef, proof [][]byte) {
		signed = &backup.Checkpoint{Sequence: uint64(at.Seq), Root: at.Root, Certificate: proof, State: state.Snapshot()}
	})
	defer release()
	if err != nil {
		return nil, err
	}
	s := state.Snapshot()
	defer s.Release()
	manifest := backup.Manifest{Sequence: uint64(at.Seq), Root: at.Root, Certificate: proof, Taken: time.Now()}
	if c.Snapshot != "" {
		whole := pages
		pages = spill.Beside(c.place())
		defer pages.Close()
		if s, err = c.past(s, pages); err != nil {
			return nil, err
		}
		_ = whole.Close() // the archive needs its space
		manifest.Root, manifest.Certificate = s.Root(), nil
	} else if len(proof) == 0 {
		manifest.Checkpoint = signed
	}
	problems := fsstate.Check(s) // writing uses the pages up
	size, err := c.write(func(w io.Writer, progress func(done, total uint64)) (err error) {
		defer fsservice.CatchLostPage(&err)
		return backup.Move(w, manifest, clusterFile, s, progress, pages.Release)
	})
	if err != nil {
		return nil, err
	}
	done := &Exported{At: at, Root: manifest.Root, Bytes: size, Problems: problems}
	_, done.Files = s.Usage()
	if len(proof) > 0 {
		done.Signers, err = replica.VerifyCertificate(cluster, at.CheckpointRef, proof)
	}
	return done, err
}

// past returns a state whose files are those of the snapshot to back up. Their pages go to a
// temporary file.
func (c Export) past(whole *fsstate.Snapshot, pages *spill.Pages) (*fsstate.Snapshot, error) {
	if _, err := operator.FindSnapshot(whole.Snapshots(), c.Snapshot); err != nil {
		return nil, err
	}
	state := fsstate.New(fsstate.Config{})
	state.CachePages(pages, pagesAtHand)
	closed, err := whole.CopySnapshot(c.Snapshot, state, func(key, value []byte) error { return pages.Keep(key, value, 0) })
	if err != nil {
		return nil, fmt.Errorf("reading snapshot %s: %w", c.Snapshot, err)
	}
	if closed {
		c.Tell("the snapshot does not have today's exported directories at their paths, so a cluster made from this backup admits nobody until bfsd export-policy set says whom")
	}
	return state.Snapshot(), nil
}

// free fails if something is in the output's place that must stay. The backup replaces a file and
// does not write to it, so with --force it would replace /dev/null, too.
func (c Export) free() error {
	if c.Output == "-" {
		return nil
	}
	if info, err := os.Stat(c.Output); err == nil && !info.Mode().IsRegular() {
		return exit.With(exit.Usage, fmt.Errorf("--output %s is not a file: choose another name, or let --output - write to standard output and redirect that", c.Output))
	}
	if _, err := os.Lstat(c.Output); err == nil && !c.Force {
		return exit.With(exit.Usage, fmt.Errorf("--output %s exists; choose another name, or overwrite it with --force", c.Output))
	}
	if _, err := os.Stat(filepath.Dir(c.Output)); err != nil { // known before the copy, which may take long
		return fmt.Errorf("writing the backup to %s: there is no such directory, or it is closed: %w", c.Output, err)
	}
	return nil
}

// fill gets the state, its position in the order, and the certificate for it, if there is one. The
// state's files can be read until done is called. signed is as for replica.ReadStopped.
func (c Export) fill(ctx context.Context, cluster *config.Cluster, state *fsstate.FS, pages *spill.Pages, signed func(wire.CheckpointRef, [][]byte)) (at replica.Stored, proof [][]byte, done func(), err error) {
	defer fsservice.CatchLostPage(&err)
	done = func() {}
	service := fsservice.New(state, 0)
	if c.Stopped == nil {
		state.CachePages(pages, pagesAtHand)
		at, proof, err = c.copy(ctx, cluster, service)
		return at, proof, done, err
	}
	id := *c.Stopped
	if int64(id) >= int64(cluster.N()) {
		return at, nil, done, exit.With(exit.Usage, fmt.Errorf("--stopped %d: the cluster has replicas 0 to %d", id, cluster.N()-1))
	}
	s, closeStore, err := openStopped(c.Log, cluster, c.Config, c.Dir, id)
	if err != nil {
		return at, nil, done, err
	}
	stored := spill.Over(s, c.place())
	done = func() {
		_ = stored.Close()
		closeStore()
	}
	state.CachePages(stored, pagesAtHand)
	at, proof, err = replica.ReadStopped(cluster, s, service, signed)
	return at, proof, done, err
}

// place is the directory for files that do not fit into memory: that of the backup, which has room
// for them.
func (c Export) place() string {
	if c.Output == "-" {
		return os.TempDir()
	}
	return filepath.Dir(c.Output)
}

// copy copies the state of a running cluster.
func (c Export) copy(ctx context.Context, cluster *config.Cluster, service *fsservice.Service) (replica.Stored, [][]byte, error) {
	client := -1
	for i, g := range cluster.Clients {
		if g.Backup {
			client = i
			break
		}
	}
	if client < 0 {
		return replica.Stored{}, nil, fmt.Errorf("%s names no client for backups: make one (%s gateway add backup --backup --config %s)", c.Config, terminal.OwnName(), terminal.Quote(c.Config))
	}
	path := c.Key
	if path == "" {
		path = filepath.Join(clusterdir.Client(filepath.Dir(c.Config), &cluster.Clients[client]), "key")
	}
	release, err := clusterdir.LockKey(path, "backup", "bfsd export")
	if err != nil {
		return replica.Stored{}, nil, err
	}
	defer release()
	identity, err := c.ReadKey(path)
	if err != nil {
		return replica.Stored{}, nil, err
	}
	keys, err := cluster.Keyring(identity)
	if err != nil {
		return replica.Stored{}, nil, err
	}
	if id := identity.Principal; id.Role == wire.RoleClient && !slices.ContainsFunc(cluster.Clients, func(g config.Client) bool { return g.Backup && g.ID == wire.ClientID(id.ID) }) {
		return replica.Stored{}, nil, fmt.Errorf("%s is the key of %v, which is no backup, so the replicas would refuse it; use that of a client with backup = true in %s", path, id, c.Config)
	}
	defer doctor.ExplainWait(ctx, cluster, c.Config, func(reason string) { c.Tell(reason + ", or back up a replica's disk: add --stopped I") })()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	// The timeout limits only the agreement: the time to copy depends on the amount of data.
	slow := time.AfterFunc(c.Timeout, func() { cancel(errNoAnswer) })
	defer slow.Stop()
	progress, finish := c.Progress("copying")
	defer finish()
	o := transfer.CopyOptions{Cluster: cluster, Keys: keys, Service: service, Log: c.Log, Progress: func(fetched, size uint64) {
		slow.Stop()
		progress(fetched, size)
	}}
	if !c.Newest {
		o.Probe = fsstate.EncodeOp(&fsstate.Op{Args: &fsstate.Resolve{Path: "/"}})
	}
	copied, err := transfer.Copy(ctx, o)
	switch cause := context.Cause(ctx); {
	case err != nil && errors.Is(cause, errNoAnswer):
		advice := "; bfsd status shows which replicas answer; --newest backs up the newest checkpoint of any replica"
		if c.Newest {
			advice = "; bfsd status shows which replicas answer; --stopped I backs up a checkpoint from a replica's disk"
		}
		return replica.Stored{}, nil, exit.With(exit.NoQuorum, fmt.Errorf("%w within %v%s", err, c.Timeout, advice))
	case err != nil:
		return replica.Stored{}, nil, err
	}
	return replica.Stored{CheckpointRef: copied.At, Signed: copied.At.Seq}, replica.EncodeCertificate(copied.Proof), nil
}

var errNoAnswer = errors.New("the replicas did not agree on a checkpoint in time")

// write writes the output through f and returns its size in bytes.
func (c Export) write(f func(w io.Writer, progress func(done, total uint64)) error) (size uint64, err error) {
	progress, finish := c.Progress("writing")
	defer finish()
	if c.Output == "-" {
		var count counter
		err := f(io.MultiWriter(c.Stdout, &count), progress)
		return count.n, err
	}
	return WriteFile(c.Output, func(w io.Writer) error { return f(w, progress) })
}

func (c *counter) Write(b []byte) (int, error) {
	c.n += uint64(len(b))
	if c.report != nil {
		c.report(c.n)
	}
	return len(b), nil
}

// ListReplicas names the replicas that signed. There must be one at least.
func ListReplicas(proof wire.Certificate) string {
	names := make([]string, len(proof))
	for i, c := range proof {
		names[i] = fmt.Sprint(c.Sender())
	}
	if len(names) == 1 {
		return "replica " + names[0]
	}
	return "replicas " + strings.Join(names[:len(names)-1], ", ") + " and " + names[len(names)-1]
}
