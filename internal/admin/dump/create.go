package dump

import (
	"cmp"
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
	"bfsd/fsstate/fsop"
	"bfsd/internal/admin/backup"
	"bfsd/internal/admin/doctor"
	"bfsd/internal/admin/operator"
	"bfsd/internal/base/exit"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/internal/server/fsservice"
	"bfsd/internal/server/spill"
	"bfsd/replica"
	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/epoch/follow"
	"bfsd/replica/refusal"
	"bfsd/replica/transfer"
	"bfsd/replica/wire"
	"bfsd/replica/wire/pagehash"
)

// Progress begins to show a step. set gets bytes, with a total of 0 while that is unknown.
type Progress func(step string) (set func(done, total uint64), finish func())

// Create describes a backup to make. The first fields are the flags of bfsd backup create; the
// others are required.
type Create struct {
	Config   string
	Output   string // "-": Stdout
	Force    bool
	Newest   bool
	Stopped  *uint32 // the replica whose disk to read; nil: ask the running cluster
	Mirror   string  // the directory that Run reads instead, and that UpdateMirror writes
	Trust    string
	Snapshot string
	Dir      string
	Timeout  time.Duration
	Key      string

	ReadKey  func(path string) (auth.Identity, error)
	Stdout   io.Writer
	Progress Progress
	Tell     func(reason string) // says why it waits, or warns
	Log      *slog.Logger

	givenOutput string // Output before Run followed its links; this name chooses the compression
}

// Created describes a complete archive. It is a good backup only if At.Missing and Lost are 0, and
// there are no Problems.
type Created struct {
	At       replica.Stored // the state that was read
	Signers  Signers        // of At
	Root     [32]byte       // of the archive: that of At, unless it has a single snapshot
	Bytes    uint64         // of the archive
	Files    uint64
	Lost     uint64  // bytes in bad blocks, for which the archive has zeros
	Problems []error // broken invariants of the file system
}

// Run writes the backup.
func (c Create) Run(ctx context.Context) (_ *Created, err error) {
	defer fsservice.CatchLostPage(&err)
	if err := fsop.CheckSnapshotName(c.Snapshot); c.Snapshot != "" && err != nil {
		return nil, exit.With(exit.Usage, fmt.Errorf("--snapshot %s: %w", terminal.Quote(c.Snapshot), err))
	}
	if err := backup.CheckName(c.Output); err != nil {
		return nil, exit.With(exit.Usage, fmt.Errorf("--output: %w", err))
	}
	c.givenOutput = c.Output
	if c.Force && c.Output != "-" {
		c.Output, err = followOwnLinks(c.Output, c.Tell)
		if err != nil {
			return nil, fmt.Errorf("writing the backup to %s: %w", terminal.Quote(c.givenOutput), err)
		}
	}
	if err := c.free(); err != nil {
		return nil, err
	}
	if c.Mirror != "" {
		return c.fromMirror(ctx)
	}
	cluster, clusterFile, err := c.clusterFile()
	if err != nil {
		return nil, err
	}
	if level := fsop.FeatureLevel(cluster.FeatureLevel); level > fsop.LevelNewest {
		return nil, &fsop.LevelError{FeatureLevel: level}
	}
	state := fsstate.New(fsservice.FirstConfig(cluster))
	pages := spill.Beside(c.place(""))
	defer pages.Close()
	from, release, err := c.fill(ctx, cluster, state, pages)
	defer release()
	if err != nil {
		return nil, err
	}
	if from.file.Epoch != cluster.Epoch { // see history.ofStore
		clusterFile, err = from.file.Encode()
		if err != nil {
			return nil, err
		}
	}
	return c.archive(ctx, from, clusterFile, state, pages)
}

// clusterFile returns cluster.toml, also as its text.
func (c Create) clusterFile() (*config.Cluster, []byte, error) {
	cluster, err := LoadCluster(c.Config)
	if err != nil {
		return nil, nil, err
	}
	text, err := os.ReadFile(c.Config)
	if err != nil {
		return nil, nil, fmt.Errorf("reading the cluster file: %w", err)
	}
	return cluster, text, nil
}

// archive writes a state, and uses its pages up.
func (c Create) archive(ctx context.Context, from origin, clusterFile []byte, state *fsstate.FS, pages *spill.Pages) (*Created, error) {
	at := from.stored
	signers, err := from.signers(at.CheckpointRef, from.certificate)
	if err != nil {
		return nil, err
	}
	if from.Missing() > 0 {
		c.Tell(fmt.Sprintf("the first links of the chain were not found, so bfsd backup verify --trust needs a cluster.toml of epoch %d or later", from.Missing()))
	}
	s := state.Snapshot()
	defer s.Release()
	lost, err := from.lost.report(s, c.Tell)
	if err != nil {
		return nil, err
	}
	manifest := backup.Manifest{Sequence: uint64(at.Seq), Root: at.Root, Certificate: from.certificate, Chain: from.encodeLinks(), Taken: cmp.Or(from.taken, time.Now()), Lost: lost, Missing: uint64(at.Missing)}
	if c.Snapshot != "" {
		// The copy of a snapshot has no settings, so only this file names the gateways for a restore.
		if clusterFile, err = withSettings(from.file, state).Encode(); err != nil {
			return nil, err
		}
		whole := pages
		pages = spill.Beside(c.place(""))
		defer pages.Close()
		if s, err = c.past(s, pages); err != nil {
			return nil, err
		}
		_ = whole.Close() // the archive needs its space
		manifest.Root, manifest.Certificate = s.Root(), nil
	} else if signers.None() {
		manifest.Checkpoint = from.checkpoint
	}
	problems := fsstate.Check(s) // writing uses the pages up
	size, err := c.write(ctx, func(w io.Writer, progress func(done, total uint64)) (err error) {
		defer fsservice.CatchLostPage(&err)
		return backup.Write(w, manifest, clusterFile, s, progress, pages.Release)
	})
	if err != nil {
		return nil, err
	}
	done := &Created{At: at, Signers: signers, Root: manifest.Root, Bytes: size, Lost: lost, Problems: problems}
	_, done.Files = s.Usage()
	return done, nil
}

// past returns a state whose files are those of the snapshot to back up. Their pages go to a
// temporary file.
func (c Create) past(whole *fsstate.Snapshot, pages *spill.Pages) (*fsstate.Snapshot, error) {
	if _, err := operator.FindSnapshot(whole.Snapshots(), c.Snapshot); err != nil {
		return nil, err
	}
	state := fsstate.New(fsstate.Config{})
	state.CachePages(pages, pagesAtHand)
	closed, err := whole.CopySnapshot(c.Snapshot, state, func(key, value []byte) error { return pages.Keep(key, value, 0) })
	if err != nil {
		return nil, fmt.Errorf("reading snapshot %s: %w", terminal.Quote(c.Snapshot), err)
	}
	if closed {
		c.Tell("the snapshot does not have today's exported and write-once directories at their paths, so a cluster made from this backup allows nobody until bfsd export-policy set says whom")
	}
	return state.Snapshot(), nil
}

// free fails if something is in the output's place that must stay. The backup replaces a file and
// does not write to it, so with --force it would replace /dev/null, too.
func (c Create) free() error {
	if c.Output == "-" {
		return nil
	}
	if info, err := os.Stat(c.Output); err == nil && !info.Mode().IsRegular() {
		return exit.With(exit.Usage, fmt.Errorf("--output %s is not a file: choose another name, or let --output - write to standard output and redirect that", terminal.Quote(c.Output)))
	}
	if _, err := os.Lstat(c.Output); err == nil && !c.Force {
		return exit.With(exit.Usage, fmt.Errorf("--output %s exists; choose another name, or overwrite it with --force", terminal.Quote(c.Output)))
	}
	if _, err := os.Stat(filepath.Dir(c.Output)); err != nil { // known before the copy, which may take long
		return fmt.Errorf("writing the backup to %s: there is no such directory, or it is closed: %w", terminal.Quote(c.Output), err)
	}
	if err := checkWritable(filepath.Dir(c.Output)); err != nil {
		return fmt.Errorf("writing the backup to %s: %w; choose another --output", terminal.Quote(c.Output), err)
	}
	return nil
}

// origin says where a state is in the order, and what proves that.
type origin struct {
	history
	stored      replica.Stored
	certificate [][]byte           // empty if a link proves the state, or nothing does
	checkpoint  *backup.Checkpoint // the state before a stopped replica's log, or nil
	lost        *losses            // or nil
	taken       time.Time          // of a mirror's state
	received    uint64             // bytes, from a running cluster
	unchanged   bool               // a mirror has kept its state, so stored and certificate are empty
}

// fill gets the state. Its files can be read until done is called.
func (c Create) fill(ctx context.Context, file *config.Cluster, state *fsstate.FS, pages *spill.Pages) (from origin, done func(), err error) {
	defer fsservice.CatchLostPage(&err)
	done = func() {}
	service := fsservice.New(state, 0)
	if c.Stopped == nil {
		state.CachePages(pages, pagesAtHand)
		state.PageCache().HashPagesWith(pagehash.Sum)
		epochs, err := clusterdir.OpenChain(file, c.Config)
		if err == nil {
			from, err = c.copyKnown(ctx, file, epochs, service, &spaceCheck{pages: pages, dir: c.place("").Dir(), output: c.Output, snapshot: c.Snapshot != ""})
		}
		return from, done, err
	}
	disk, err := findStopped(file, c.Config, c.Dir, "--stopped", *c.Stopped)
	if err != nil {
		return from, done, err
	}
	from.lost = &losses{warning: "files that were copied or restored since the replica's last checkpoint may have these zeros, too. " +
		"No root proves the other files: they may be of two moments if the replica stopped during a state transfer"}
	s, closeStore, err := disk.open(c.Log, from.lost.addPage)
	if err != nil {
		return from, done, err
	}
	stored := spill.Over(s, c.place(disk.storeDir))
	done = func() {
		_ = stored.Close()
		closeStore()
	}
	meta, _, _ := s.Meta() // ReadStopped reports its damage
	beside := clusterdir.Chain(filepath.Dir(c.Config), file)
	disk.history, err = disk.ofStore(s.Epoch(), wire.CheckpointRef{Seq: meta.Seq, Root: meta.Root}, beside)
	if err != nil {
		return from, done, err
	}
	cluster, err := disk.in(s.Epoch())
	if err != nil {
		return from, done, fmt.Errorf("the store is of epoch %d, and %w: give --config a cluster.toml of that epoch, or copy %s from another replica's data directory",
			s.Epoch(), err, beside)
	}
	if s.Epoch() < disk.Epoch() {
		c.Tell(fmt.Sprintf("WARNING: this store is of epoch %d, which has ended, so the backup lacks all later changes", s.Epoch()))
	}
	state.CachePages(stored, pagesAtHand)
	from.history = disk.history
	from.stored, from.certificate, err = replica.ReadStopped(cluster, s, service, func(at wire.CheckpointRef, proof [][]byte) {
		from.checkpoint = &backup.Checkpoint{Sequence: uint64(at.Seq), Root: at.Root, Certificate: proof, State: state.Snapshot()}
	})
	if errors.Is(err, replica.ErrLevel) && !errors.Is(err, fsop.ErrTooOld) {
		err = fmt.Errorf("%w: %w", err, fsop.ErrTooOld)
	}
	return from, done, err
}

// place says where temporary files go. input is the directory that is read, or "".
func (c Create) place(input string) spill.Place {
	place := spill.Place{Input: input, Warn: c.Tell}
	if c.Output != "-" {
		place.Output = filepath.Dir(c.Output)
	}
	return place
}

// copy copies the state of a running cluster.
func (c Create) copy(ctx context.Context, file *config.Cluster, epochs *follow.Keeper, service transfer.Target) (origin, error) {
	part, endPart := clusterdir.RefreshPart(ctx, c.Timeout)
	clusterdir.Refresh(part, epochs, nil)
	spent := endPart()
	cluster := epochs.Chain().Cluster()
	found := clusterdir.FindKey(filepath.Dir(c.Config), cluster.Clients, func(g *config.Client) bool { return g.Backup })
	if found == "" {
		return origin{}, fmt.Errorf("%s names no client for backups: make one (%s backup add-key backup --config %s)", terminal.Quote(c.Config), terminal.OwnName(), terminal.Quote(c.Config))
	}
	path := cmp.Or(c.Key, found)
	release, err := clusterdir.LockKey(ctx, path, "backup", "bfsd backup create or bfsd mirror", c.Timeout-spent)
	if err != nil {
		return origin{}, err
	}
	defer release()
	identity, err := c.ReadKey(path)
	if err != nil {
		return origin{}, err
	}
	listed := func(g config.Client) bool { return g.ID == wire.ClientID(identity.Principal.ID) }
	if identity.Cluster == cluster.ID && identity.Principal.Role == wire.RoleClient && !slices.ContainsFunc(cluster.Clients, listed) {
		return origin{}, fmt.Errorf("%s lacks this key, so either that file is outdated, or %w", terminal.Quote(c.Config), refusal.Explain(path, "backup add-key"))
	}
	keys, err := cluster.Keyring(identity)
	if err != nil {
		return origin{}, err
	}
	if id := identity.Principal; id.Role == wire.RoleClient && !slices.ContainsFunc(cluster.Clients, func(g config.Client) bool { return g.Backup && g.ID == wire.ClientID(id.ID) }) {
		return origin{}, fmt.Errorf("%s is the key of %v, which is no backup, so the replicas would refuse it; use that of a client with backup = true in %s", terminal.Quote(path), id, terminal.Quote(c.Config))
	}
	whileWaiting, afterTimeout := c.advice()
	defer doctor.ExplainWait(ctx, cluster, c.Config, func(reason string) { c.Tell(reason + whileWaiting) })()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	// The timeout limits only the agreement: the time to copy depends on the amount of data.
	slow := time.AfterFunc(c.Timeout-spent, func() { cancel(errNoAnswer) })
	defer slow.Stop()
	progress, finish := c.Progress("copying")
	defer finish()
	o := transfer.CopyOptions{Cluster: cluster, Epochs: epochs, Keys: keys, Service: service, Log: c.Log, Progress: func(fetched, size uint64) {
		if slow.Stop(); c.Mirror != "" { // its next run goes on, so it need not wait out an outage
			slow.Reset(c.Timeout)
		}
		progress(fetched, size)
	}}
	if !c.Newest {
		o.Probe = fsop.EncodeOp(&fsop.Op{Args: &fsop.Resolve{Path: "/"}})
	}
	copied, err := transfer.Copy(ctx, o)
	switch cause := context.Cause(ctx); {
	case errors.Is(err, refusal.ErrKeyRefused):
		return origin{}, refusal.Explain(path, "backup add-key")
	case err != nil && errors.Is(cause, errNoAnswer):
		step := strings.Replace(err.Error(), context.Canceled.Error(), fmt.Sprintf("no answer within %v", c.Timeout), 1) // nobody has interrupted it
		return origin{}, exit.With(exit.NoQuorum, fmt.Errorf("%s; bfsd status shows which replicas answer%s", step, afterTimeout))
	case err != nil:
		return origin{}, err
	}
	at := replica.Stored{CheckpointRef: copied.At, Signed: copied.At.Seq}
	return origin{history: history{copied.Chain, file}, stored: at, certificate: replica.EncodeCertificate(copied.Proof), received: copied.Bytes, unchanged: copied.Unchanged}, nil
}

// advice names the flags that help without a quorum.
func (c Create) advice() (whileWaiting, afterTimeout string) {
	const stopped = ", or back up a replica's disk: add --stopped I"
	switch {
	case c.Mirror != "":
		return "", ""
	case c.Newest:
		return stopped, "; --stopped I backs up a checkpoint from a replica's disk"
	}
	return stopped, "; --newest backs up the newest checkpoint of any replica"
}

var errNoAnswer = errors.New("the replicas did not agree on a checkpoint in time")

// write writes the output through f and returns its size in bytes.
func (c Create) write(ctx context.Context, f func(w io.Writer, progress func(done, total uint64)) error) (size uint64, err error) {
	progress, finish := c.Progress("writing")
	defer finish()
	if c.Output == "-" {
		count := counter{ctx: ctx}
		err := f(io.MultiWriter(&count, c.Stdout), progress)
		return count.n, err
	}
	return writeFileAs(ctx, c.Output, c.givenOutput, func(w io.Writer) error { return f(w, progress) })
}

// ListReplicas names the replicas that signed. There must be one at least.
func ListReplicas(proof wire.Certificate) string {
	names := make([]string, len(proof))
	for i, c := range proof {
		names[i] = fmt.Sprint(c.Sender())
	}
	return terminal.List("replica", names)
}
