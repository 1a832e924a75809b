package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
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
	"bfsd/replica/config"
	"bfsd/replica/transfer"
	"bfsd/replica/wire"
)

type exportCmd struct {
	Config   string        `default:"${config}" env:"BFSD_CONFIG" placeholder:"FILE" help:"The cluster's cluster.toml (default: the first in ., bfsd-data, cluster and /etc/bfsd)."`
	Output   string        `required:"" short:"o" placeholder:"FILE" nonempty:"" help:"Write the backup here; - is standard output. The file appears once it is complete, and is compressed if its name ends in .gz or .zst."`
	Force    bool          `help:"Overwrite FILE if it exists."`
	Newest   bool          `help:"Back up the newest checkpoint of any replica. This works without a quorum, but the changes of the last 15 seconds may be missing."`
	Stopped  *uint32       `placeholder:"I" help:"Back up the files on the disk of replica I, which must not be running. No other replica is asked."`
	Snapshot string        `placeholder:"NAME" nonempty:"" help:"Back up only the files of this snapshot. Nobody has signed such a backup, so bfsd import accepts it only without --trust."`
	Dir      string        `placeholder:"DIR" nonempty:"" help:"With --stopped: that replica's data directory (default: replica-I beside cluster.toml)."`
	Timeout  time.Duration `default:"1m" help:"Give up if the replicas have not agreed on a checkpoint after this time (${default}). The copy itself may take longer."`
	keyFlags
}

func (exportCmd) Help() string {
	return `Copies the state of a running cluster, while it serves, and writes it as a tar archive: GNU tar and others unpack it (tar -xpf FILE -C DIR --strip-components=2 bfsd-backup/files), bfsd import makes a new cluster of it. Everything that was acknowledged before the export began is in it, and so are the snapshots, which only bfsd import restores.

No replica is trusted: every piece is checked against the digest of the whole, which f+1 replicas signed; the signatures go into the archive. The key is that of a client with backup = true in cluster.toml (backup-ID/key, which bfsd init made). Whoever has it, or the archive, can read every file: keep both like a root password.

The files of a running cluster go to a temporary file beside FILE first, which shrinks while FILE grows; with --output - that file lies in the directory that TMPDIR names.

Exit code 0: written and checked; 4: the cluster does not answer; 1: anything else.`
}

func (c exportCmd) Run(p *process) (err error) {
	defer lostPage(&err)
	cluster, err := config.Load(c.Config)
	if err != nil {
		return err
	}
	clusterFile, err := os.ReadFile(c.Config)
	if err != nil {
		return fmt.Errorf("reading the cluster file: %w", err)
	}
	if err := fsstate.CheckSnapshotName(c.Snapshot); c.Snapshot != "" && err != nil {
		return exit.With(exit.Usage, fmt.Errorf("--snapshot %q: %w", c.Snapshot, err))
	}
	if err := c.free(); err != nil {
		return err
	}
	if rules := fsstate.Rules(cluster.Rules); rules > fsstate.RulesNewest {
		return &fsstate.RulesError{Rules: rules}
	}
	state := fsstate.New(clusterFileSystem(cluster))
	pages := spill.Beside(c.place())
	defer pages.Close()
	var signed *backup.Checkpoint
	at, proof, done, err := c.fill(p, cluster, state, pages, func(at wire.CheckpointRef, proof [][]byte) {
		signed = &backup.Checkpoint{Sequence: uint64(at.Seq), Root: at.Root, Certificate: proof, State: state.Snapshot()}
	})
	defer done()
	if err != nil {
		return err
	}
	s := state.Snapshot()
	defer s.Release()
	manifest := backup.Manifest{Sequence: uint64(at.Seq), Root: at.Root, Certificate: proof, Taken: time.Now()}
	if c.Snapshot != "" {
		whole := pages
		pages = spill.Beside(c.place())
		defer pages.Close()
		if s, err = c.past(p, s, pages); err != nil {
			return err
		}
		_ = whole.Close() // the archive needs its space
		manifest.Root, manifest.Certificate = s.Root(), nil
	} else if len(proof) == 0 {
		manifest.Checkpoint = signed
	}
	problems := fsstate.Check(s) // writing uses the pages up
	size, err := c.write(p, func(w io.Writer, progress func(done, total uint64)) (err error) {
		defer lostPage(&err)
		return backup.Move(w, manifest, clusterFile, s, progress, pages.Release)
	})
	if err != nil {
		return err
	}
	said, err := c.result(cluster, at, proof)
	if err != nil {
		return err
	}
	if c.Snapshot != "" {
		said = fmt.Sprintf("snapshot %s, root %x; bfsd import accepts it only without --trust; taken from %s", c.Snapshot, manifest.Root[:], said)
	}
	_, files := s.Usage()
	fmt.Fprintf(p.report(c.Output), "%s: %s, %d inodes, %s\n", c.Output, terminal.Size(size), files, said)
	if at.Missing != 0 {
		return fmt.Errorf("the backup is written, but all changes from batch %d on are missing, because replica %d's disk lacks that batch; back up another replica's disk, too", at.Missing, *c.Stopped)
	}
	if len(problems) > 0 {
		return fmt.Errorf("the backup is written, but the file system that the replicas agreed on is not sound, and bfsd import will refuse it; the first of %d problems: %w", len(problems), problems[0])
	}
	return nil
}

// past returns a state whose files are those of the snapshot to back up. Their pages go to a temporary file.
func (c exportCmd) past(p *process, whole *fsstate.Snapshot, pages *spill.Pages) (*fsstate.Snapshot, error) {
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
		p.tell("the snapshot does not have today's exported directories at their paths, so a cluster made from this backup admits nobody until bfsd export-policy set says whom")
	}
	return state.Snapshot(), nil
}

// result says which state the backup has, what proves it, and what may be missing.
func (c exportCmd) result(cluster *config.Cluster, at replica.Stored, proof [][]byte) (string, error) {
	if len(proof) == 0 {
		restores := "bfsd import restores them only without --trust"
		if at.Signed == 0 || c.Snapshot != "" {
			restores = "bfsd import accepts this backup only without --trust"
		}
		return fmt.Sprintf("batch %d, root %x; the changes after checkpoint %d are as replica %d's disk has them: nobody has signed them, so %s",
			at.Seq, at.Root[:], at.Signed, *c.Stopped, restores), nil
	}
	signers, err := replica.VerifyCertificate(cluster, at.CheckpointRef, proof)
	said := fmt.Sprintf("checkpoint %d, root %x, signed by %s", at.Seq, at.Root[:], listReplicas(signers))
	if c.Newest {
		said += "; if the replicas have lost their quorum, changes of the last 15 seconds before that may be missing: --stopped I finds them on a replica's disk"
	}
	return said, err
}

// free fails if something is in the output's place that must stay. The backup replaces a file and does not write to it, so
// with --force it would replace /dev/null, too.
func (c exportCmd) free() error {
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

// fill gets the state, its position in the order, and the certificate for it, if there is one. The state's files can be read until done is
// called. signed is as for replica.ReadStopped.
func (c exportCmd) fill(p *process, cluster *config.Cluster, state *fsstate.FS, pages *spill.Pages, signed func(wire.CheckpointRef, [][]byte)) (at replica.Stored, proof [][]byte, done func(), err error) {
	defer lostPage(&err)
	done = func() {}
	service := fsservice.New(state, 0)
	if c.Stopped == nil {
		state.CachePages(pages, pagesAtHand)
		at, proof, err = c.copy(p, cluster, service)
		return at, proof, done, err
	}
	id := *c.Stopped
	if int64(id) >= int64(cluster.N()) {
		return at, nil, done, exit.With(exit.Usage, fmt.Errorf("--stopped %d: the cluster has replicas 0 to %d", id, cluster.N()-1))
	}
	s, closeStore, err := openStopped(p, cluster, c.Config, c.Dir, id)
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

// place is the directory for files that do not fit into memory: that of the backup, which has room for them.
func (c exportCmd) place() string {
	if c.Output == "-" {
		return os.TempDir()
	}
	return filepath.Dir(c.Output)
}

// copy copies the state of a running cluster.
func (c exportCmd) copy(p *process, cluster *config.Cluster, service *fsservice.Service) (replica.Stored, [][]byte, error) {
	client := -1
	for i, g := range cluster.Clients {
		if g.Backup {
			client = i
			break
		}
	}
	if client < 0 {
		return replica.Stored{}, nil, fmt.Errorf("%s names no client for backups: make one (%s gateway add backup --backup --config %s)", c.Config, ownName(), terminal.Quote(c.Config))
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
	identity, err := c.read(path)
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
	defer doctor.ExplainWait(p.ctx, cluster, c.Config, func(reason string) { p.tell(reason + ", or back up a replica's disk: add --stopped I") })()
	ctx, cancel := context.WithCancelCause(p.ctx)
	defer cancel(nil)
	// The timeout limits only the agreement: the time to copy depends on the amount of data.
	slow := time.AfterFunc(c.Timeout, func() { cancel(errNoAnswer) })
	defer slow.Stop()
	bar := newByteBar(p, "copying")
	defer bar.finish()
	o := transfer.CopyOptions{Cluster: cluster, Keys: keys, Service: service, Log: p.log, Progress: func(fetched, size uint64) {
		slow.Stop()
		bar.set(fetched, size)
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

// write writes the output through f and returns its size in bytes. A file gets its name once it is complete.
func (c exportCmd) write(p *process, f func(w io.Writer, progress func(done, total uint64)) error) (size uint64, err error) {
	bar := newByteBar(p, "writing")
	defer bar.finish()
	var count counter
	if c.Output == "-" {
		err := f(io.MultiWriter(p.stdout, &count), bar.set)
		return count.n, err
	}
	partial := c.Output + ".partial"
	file, err := createSecret(partial)
	if err != nil {
		return 0, fmt.Errorf("writing the backup: %w", err)
	}
	ours := true
	defer func() {
		if err != nil && ours {
			err = errors.Join(err, os.Remove(partial))
		}
	}()
	made, err := file.Stat()
	unwritten := backup.Compress(io.MultiWriter(file, &count), c.Output, func(w io.Writer) error { return f(w, bar.set) })
	if err = errors.Join(err, unwritten, file.Sync(), file.Close()); err != nil {
		return 0, fmt.Errorf("%s: %w", partial, err)
	}
	if now, err := os.Lstat(partial); err != nil || !os.SameFile(made, now) {
		ours = false
		return 0, fmt.Errorf("%s was replaced during the backup, by another bfsd export with the same --output; choose another name", partial)
	}
	if err := os.Rename(partial, c.Output); err != nil {
		return 0, fmt.Errorf("giving the backup its name: %w", err)
	}
	return count.n, syncDir(filepath.Dir(c.Output))
}

// createSecret creates a file that only this user can read. It replaces the leftover of an earlier attempt and never
// writes to it, as another user may own that file and so could read the backup.
func createSecret(path string) (*os.File, error) {
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w; remove that file, or write to another directory", err)
	}
	return os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
}

func syncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return fmt.Errorf("making the name of a file in %s durable: %w", dir, err)
	}
	if err := errors.Join(d.Sync(), d.Close()); err != nil {
		return fmt.Errorf("making the name of a file in %s durable: %w", dir, err)
	}
	return nil
}

// counter counts the bytes written to it, and reports the sum unless report is nil.
type counter struct {
	n      uint64
	report func(n uint64)
}

func (c *counter) Write(b []byte) (int, error) {
	c.n += uint64(len(b))
	if c.report != nil {
		c.report(c.n)
	}
	return len(b), nil
}

// report is where a command prints its messages: stderr if the result itself goes to standard output.
func (p *process) report(output string) io.Writer {
	if output == "-" {
		return p.stderr
	}
	return p.stdout
}

// listReplicas names the replicas that signed.
func listReplicas(proof wire.Certificate) string {
	names := make([]string, len(proof))
	for i, c := range proof {
		names[i] = fmt.Sprint(c.Sender())
	}
	if len(names) == 1 {
		return "replica " + names[0]
	}
	return "replicas " + strings.Join(names[:len(names)-1], ", ") + " and " + names[len(names)-1]
}
