package main

import (
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"time"

	"bfsd/fsstate"
	"bfsd/internal/backup"
	"bfsd/internal/clusterdir"
	"bfsd/internal/exit"
	"bfsd/internal/exports"
	"bfsd/internal/fsservice"
	"bfsd/internal/parse"
	"bfsd/internal/spill"
	"bfsd/internal/terminal"
	"bfsd/replica"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

type importCmd struct {
	Archive string `arg:"" placeholder:"ARCHIVE" help:"The backup that bfsd export wrote, plain or compressed with gzip or zstd; - is standard input."`
	Check   bool   `help:"Only check the whole backup; do not make a cluster."`
	Trust   string `placeholder:"FILE" nonempty:"" help:"A trusted copy of the old cluster's cluster.toml, which says whose signatures count and names the gateways. Changes that nobody signed (bfsd export --stopped) are then left out. Without it the copy in the backup is used, which reveals damage but no forgery."`

	Dir            string      `placeholder:"DIR" help:"Write the new cluster here; DIR must not hold one."`
	Hosts          []string    `placeholder:"HOST" help:"The new replicas' machines, one for each: 4, 7, 10 or 13 names or addresses."`
	Port           int         `default:"12050" help:"As for bfsd init (${default})."`
	Gateways       []string    `default:"gateway" placeholder:"NAME" help:"As for bfsd init (${default})."`
	Backups        []string    `default:"backup" placeholder:"NAME" help:"As for bfsd init (${default})."`
	Operators      []string    `default:"operator" placeholder:"NAME" help:"As for bfsd init (${default})."`
	Durability     string      `default:"disk" enum:"memory,os,disk" help:"As for bfsd init (${default})."`
	PassphraseFile string      `type:"path" placeholder:"FILE" help:"Seal the key files with the passphrase in this file's first line."`
	MaxBytes       parse.Bytes `placeholder:"BYTES" help:"The new file system's size (default: that of the old one)."`
	MaxFiles       uint64      `placeholder:"N" help:"The most files, directories and links it holds (default: as in the old one)."`
}

func (importCmd) Help() string {
	return `Checks every byte of a backup against the digest that f+1 replicas of the old cluster signed, and the invariants of the file system in it. Then it makes a new cluster with new keys, as bfsd init does, whose replicas start with the files of the backup. Besides cluster.toml and the members' directories it writes DIR/genesis: copy that file, too, to each replica's machine, beside cluster.toml. On one machine, bfsd up --dir DIR runs the cluster.

The export policy of the old cluster stays in force, for front ends with the same names.

NFS clients must unmount the old cluster and mount the new one: it is another file system to them.

Exit code 0: success; 5: the file is damaged, forged or no backup; 1 or 2: any other error, also if --trust names a file with other keys than those that signed the backup. Test your backups: bfsd import --check FILE.`
}

func (c importCmd) Run(p *process) (err error) {
	defer lostPage(&err)
	flags := clusterFlags{Dir: c.Dir, Hosts: c.Hosts, Port: c.Port, Gateways: c.Gateways, Backups: c.Backups, Operators: c.Operators, Durability: c.Durability, PassphraseFile: c.PassphraseFile}
	if !c.Check {
		if c.Dir == "" || len(c.Hosts) == 0 {
			return exit.With(exit.Usage, errors.New("--dir and --hosts are missing: where to write the new cluster, and its machines; --check needs neither"))
		}
		if err := flags.check(); err != nil {
			return err
		}
	}
	in, err := c.open()
	if err != nil {
		return err
	}
	defer in.close()
	b, old, err := c.read(p, in)
	if err != nil {
		return err
	}
	if c.Check {
		return nil
	}
	limits := old.Limits
	if c.MaxBytes != 0 {
		limits.MaxBytes = uint64(c.MaxBytes)
	}
	if c.MaxFiles != 0 {
		limits.MaxInodes = c.MaxFiles
	}
	return c.found(p, flags, limits, old, b.State, in.pages)
}

// source is where the backup comes from.
type source struct {
	*os.File

	size  uint64       // 0: not known
	pages *spill.Pages // of the state
}

func (s source) close() {
	_ = s.pages.Close()
	if s.File != os.Stdin {
		_ = s.Close()
	}
}

// open opens the archive. Pages that leave memory are read from it again, unless it is compressed or comes through a pipe.
func (c importCmd) open() (in source, err error) {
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
				in.pages = spill.In(file, c.place())
				return in, nil
			}
		}
	}
	in.pages = spill.Beside(c.place())
	return in, nil
}

// place is a directory for files that do not fit into memory: on the disk of the new cluster, which has room for them.
func (c importCmd) place() string {
	if c.Check {
		return os.TempDir()
	}
	for dir := filepath.Clean(c.Dir); ; dir = filepath.Dir(dir) {
		if info, err := os.Stat(dir); err == nil && info.IsDir() || dir == filepath.Dir(dir) {
			return dir
		}
	}
}

// read reads the backup and prints a summary.
func (c importCmd) read(p *process, in source) (*backup.Backup, *config.Cluster, error) {
	bar := newByteBar(p, "checking")
	defer bar.finish()
	b, err := backup.Read(io.TeeReader(in, &counter{report: func(n uint64) { bar.set(n, in.size) }}), backup.Options{
		Pages: in.pages, Memory: pagesAtHand, Check: c.Check, Signed: c.Trust != "",
	})
	if errors.Is(err, backup.ErrDamaged) {
		return nil, nil, exit.With(exit.Damaged, fmt.Errorf("%s: %w", c.Archive, err))
	}
	if err != nil {
		return nil, nil, fmt.Errorf("%s: %w", c.Archive, err)
	}
	bar.finish()
	old, err := c.verify(p, b)
	return b, old, err
}

// verify checks the signatures of the state. It returns the old cluster's configuration, preferably the trusted copy:
// the one in the archive is not signed, and its names decide which front end gets which exports.
func (c importCmd) verify(p *process, b *backup.Backup) (*config.Cluster, error) {
	old, err := config.Parse(b.ClusterFile)
	if err != nil {
		return nil, exit.With(exit.Damaged, fmt.Errorf("%s: the cluster.toml in it: %w", c.Archive, err))
	}
	trusted := old
	if c.Trust != "" {
		if _, err := os.Stat(c.Trust); err != nil {
			return nil, fmt.Errorf("looking for the old cluster's cluster.toml (--trust): %w", err)
		}
		if trusted, err = config.Load(c.Trust); err != nil {
			return nil, err
		}
	}
	if trusted.ID != old.ID {
		return nil, exit.With(exit.Damaged, fmt.Errorf("%s is a backup of cluster %v, %s is of cluster %v", c.Archive, old.ID, c.Trust, trusted.ID))
	}
	m := &b.Manifest
	at := wire.CheckpointRef{Seq: wire.Seq(m.Sequence), Root: m.Root}
	by, err := c.signers(old, trusted, at, m.Certificate)
	if err != nil {
		return nil, err
	}
	s := b.State.Snapshot()
	defer s.Release()
	bytes, files := s.Usage()
	fmt.Fprintf(p.stdout, "%s: sound; cluster %v, checkpoint %d, taken %s; %d inodes, %s\n  root %x\n  %s\n",
		c.Archive, old.ID, at.Seq, m.Taken.Local().Format(time.DateTime), files, terminal.Size(bytes), at.Root[:], by)
	if b.Undone {
		p.tell(fmt.Sprintf("WARNING: --trust leaves out the changes after checkpoint %d, which only one replica's disk had and nobody signed. "+
			"The files that tar unpacks have them, and are not proved. To restore them too, if you trust that disk, import without --trust", at.Seq))
	}
	return trusted, nil
}

// signers checks the certificate of a backup, and says in words who vouches for it. A backup that is whole but that the
// trusted configuration cannot prove is not called damaged.
func (c importCmd) signers(old, trusted *config.Cluster, at wire.CheckpointRef, certificate [][]byte) (string, error) {
	if len(certificate) == 0 && c.Trust != "" {
		return "", fmt.Errorf("%s is whole, but nobody signed it: it has a single snapshot (bfsd export --snapshot), or changes that only the disk of one replica had (--stopped); if you trust where it comes from, leave out --trust", c.Archive)
	}
	if len(certificate) == 0 {
		return "signed by nobody: it has a single snapshot, or its last changes are as the disk of one replica had them", nil
	}
	proof, err := replica.VerifyCertificate(trusted, at, certificate)
	if err == nil && c.Trust == "" {
		return fmt.Sprintf("signed by %s, whose keys are as the backup itself says", listReplicas(proof)), nil
	}
	if err == nil {
		return fmt.Sprintf("signed by %s, whose keys are as %s says", listReplicas(proof), c.Trust), nil
	}
	signed, own := replica.VerifyCertificate(old, at, certificate)
	if own != nil || c.Trust == "" {
		return "", exit.With(exit.Damaged, fmt.Errorf("%s: %w", c.Archive, err))
	}
	replaced := slices.DeleteFunc(signed, func(a wire.Attestation) bool {
		return old.Replicas[a.Sender()].Key == trusted.Replicas[a.Sender()].Key
	})
	return "", fmt.Errorf("%s is whole, but %s cannot prove who made it: the keys of %s, which signed it, are others there. If these have been replaced since, "+
		"give --trust a cluster.toml from the time of the backup. Without --trust, the copy in the backup is used, which reveals no forgery", c.Archive, c.Trust, listReplicas(replaced))
}

// found creates the new cluster.
func (c importCmd) found(p *process, flags clusterFlags, limits config.Limits, old *config.Cluster, state *fsstate.FS, pages *spill.Pages) error {
	passphrase, err := clusterdir.ReadPassphrase(c.PassphraseFile)
	if err != nil {
		return err
	}
	options := flags.options(limits)
	options.Exports = nil // the exports in the state apply
	cluster, ids, err := config.Generate(options)
	if err != nil {
		return err
	}
	if err := state.Refound(fileSystem(cluster.Seed, limits), exports.Renumbered(old, cluster)); err != nil {
		return fmt.Errorf("%w; raise --max-bytes or --max-files", err)
	}
	closed := exports.Exposes(old, cluster)
	if closed {
		if err := closeReplicas(cluster, flags.Gateways, state); err != nil {
			return err
		}
	}
	s := fsservice.New(state, 0).Snapshot()
	defer s.Release()
	at := replica.GenesisRef(cluster, s.Root())
	cluster.Genesis = &config.Genesis{Sequence: uint64(at.Seq), Root: config.Root(at.Root)}
	frozen := state.Snapshot()
	cluster.Seed = config.Seed(frozen.Seed())
	frozen.Release()
	proof, err := replica.SignGenesis(cluster, ids, at)
	if err != nil {
		return err
	}
	if err := clusterdir.Write(c.Dir, cluster, ids, passphrase, func() error { return writeGenesis(c.Dir, proof, moving{s, pages}) }); err != nil {
		return err
	}
	flags.printMembers(p, cluster)
	if closed {
		fmt.Fprintln(p.stdout, "  only gateways serve the files: the old replicas were not on a network, and the export policy may have relied on that")
	}
	if !onlyHere(cluster) {
		fmt.Fprintf(p.stdout, "  copy %s to each replica's machine too, beside cluster.toml; it can be deleted once the replica has started\n", terminal.Quote(filepath.Join(c.Dir, "genesis")))
	}
	return nil
}

// closeReplicas limits the exports of a new cluster's state to its gateways, as bfsd export-policy close does.
func closeReplicas(cluster *config.Cluster, gateways []string, state *fsstate.FS) error {
	s := state.Snapshot()
	defer s.Release()
	now := exports.Policy(cluster, &fsstate.Policy{Exports: s.Exports()})
	return state.Reexport(exports.State(cluster, exports.ForGateways(now.Exports, gateways, nil)))
}

// writeGenesis writes the replicas' initial state.
func writeGenesis(dir string, proof wire.Certificate, s replica.Snapshot) (err error) {
	defer lostPage(&err)
	f, err := createSecret(filepath.Join(dir, "genesis"))
	if err != nil {
		return fmt.Errorf("writing the replicas' initial state: %w", err)
	}
	if err := errors.Join(replica.WriteGenesis(f, proof, s), f.Sync(), f.Close()); err != nil {
		return fmt.Errorf("writing the replicas' initial state: %w", err)
	}
	return nil
}
