package main

import (
	"encoding/hex"
	"errors"
	"fmt"
	"time"

	"bfsd/internal/admin/dump"
	"bfsd/internal/base/exit"
	"bfsd/internal/base/terminal"
	"bfsd/replica"
)

type backupCreateCmd struct {
	configFlag
	Output   string        `required:"" short:"o" placeholder:"FILE" nonempty:"" help:"Write the backup here; - is standard output. The file appears once it is complete, and is compressed if its name ends in .gz or .zst."`
	Force    bool          `help:"Overwrite FILE if it exists. If it is a symbolic link of yours or of root, overwrite its target."`
	Newest   bool          `help:"Back up the newest checkpoint of any replica. This works without a quorum, but the changes of the last 15 seconds may be missing."`
	Stopped  *uint32       `placeholder:"I" help:"Back up the files on the disk of replica I, which must not be running. No other replica is asked."`
	Mirror   string        `placeholder:"DIR" nonempty:"" help:"Back up the state in this directory of bfsd mirror. That needs no cluster, cluster.toml or key."`
	Trust    string        `xor:"trust" placeholder:"FILE" nonempty:"" help:"With --mirror: a trusted copy of cluster.toml, as for bfsd backup verify (default: that of --config, if there is one)."`
	NoTrust  bool          `xor:"trust" help:"With --mirror: accept a mirror of any cluster."`
	Snapshot string        `placeholder:"NAME" nonempty:"" help:"Back up only the files of this snapshot. Nobody has signed such a backup, so bfsd backup restore accepts it only with --no-trust."`
	Dir      string        `placeholder:"DIR" nonempty:"" help:"With --stopped: that replica's data directory, or a store that was set aside (default: the one with which it last ran here, or replica-I beside cluster.toml)."`
	JSON     bool          `name:"json" help:"Print the result as one JSON object. With --output - it goes to standard error, like the text."`
	Timeout  time.Duration `default:"1m" help:"Give up if the replicas have not agreed on a checkpoint after this time (${default}). The copy itself may take longer."`
	keyFlags
}

func (backupCreateCmd) Help() string {
	return `Writes all files and snapshots, with every write that was acknowledged before the backup began, while users go on working. The command needs a backup key. Anybody with that key, or the archive, can read every file: keep both like a root password.

The files of a running cluster need temporary space beside FILE, or in TMPDIR with --output -. See docs/backup.md.

bfsd backup restore makes a new cluster from the archive. tar also unpacks its files, without the snapshots. Do that as root on a local disk; bfsd put then copies them into a cluster, with their ACLs.

  mkdir -m 700 DIR
  tar -xpf FILE --acls --xattrs -C DIR --strip-components=2 bfsd-backup/files

Exit code 0: written and checked; 4: the cluster does not answer; 5: the mirror is forged or of another cluster, or it is damaged: FILE then has the rest, and the losses are named; 1: anything else.`
}

func (c backupCreateCmd) Run(p *process) error {
	forMirror, forCluster := c.Trust != "" || c.NoTrust, c.Newest || c.Stopped != nil || c.Dir != ""
	if (c.Mirror == "" && forMirror) || (c.Mirror != "" && forCluster) {
		return exit.With(exit.Usage, errors.New("--trust and --no-trust need --mirror, which goes with none of --newest, --stopped and --dir"))
	}
	if c.Output == "-" && isTerminal(p.stdout) {
		return exit.With(exit.Usage, errors.New("--output - would write the archive to this terminal: redirect standard output, or name a file"))
	}
	// It can do without a file, because the archive keeps the signatures for bfsd backup verify.
	trust, _ := trustFlags{c.Trust, c.NoTrust}.trustedFile(c.Config)
	done, err := dump.Create{
		Mirror: c.Mirror, Trust: trust,
		Config: c.Config, Output: c.Output, Force: c.Force, Newest: c.Newest, Stopped: c.Stopped, Snapshot: c.Snapshot, Dir: c.Dir,
		Timeout: c.Timeout, Key: c.Key, ReadKey: c.read, Stdout: p.stdout, Progress: p.byteProgress, Tell: p.tell, Log: p.log,
	}.Run(p.ctx)
	if err != nil {
		return err
	}
	if err := c.print(p, done); err != nil {
		return err
	}
	at, problems := done.At, done.Problems
	if at.Missing != 0 {
		return fmt.Errorf("the backup is written, but all changes from batch %d on are missing, because replica %d's disk lacks that batch; back up another replica's disk, too", at.Missing, *c.Stopped)
	}
	if len(problems) > 0 {
		return fmt.Errorf("the backup is written, but the file system that the replicas agreed on is not sound, and bfsd backup restore will refuse it; it has %s, such as: %w", terminal.Count(len(problems), "problem"), problems[0])
	}
	if done.Lost > 0 && c.Mirror != "" {
		return exit.With(exit.Damaged, fmt.Errorf("the backup is written, but lacks %s that the damaged mirror has lost, as listed above", terminal.Size(done.Lost)))
	}
	if done.Lost > 0 {
		return fmt.Errorf("the backup is written, but has zeros for %s that replica %d's disk has lost, as listed above; back up another replica's disk, too", terminal.Size(done.Lost), *c.Stopped)
	}
	return nil
}

// createdBackup is the output of bfsd backup create --json.
type createdBackup struct {
	Archive      string `json:"archive"`
	ArchiveBytes uint64 `json:"archive_bytes"`
	Inodes       uint64 `json:"inodes"`
	Checkpoint   uint64 `json:"checkpoint"` // the last batch in the archive
	Root         string `json:"root"`
	Snapshot     string `json:"snapshot,omitempty"`
	Signed       bool   `json:"signed"`        // replicas have signed all that the archive has
	LostBytes    uint64 `json:"lost_bytes"`    // the archive has zeros for them
	MissingBatch uint64 `json:"missing_batch"` // the first that the replica's disk lacks; else 0
	Problems     int    `json:"problems"`      // broken invariants of the file system
}

func (c backupCreateCmd) print(p *process, done *dump.Created) error {
	out := p.stdout
	if c.Output == "-" { // the archive has gone there
		out = p.stderr
	}
	if c.JSON {
		return (&process{stdout: out}).printJSON(createdBackup{
			Archive: c.Output, ArchiveBytes: done.Bytes, Inodes: done.Files,
			Checkpoint: uint64(done.At.Seq), Root: hex.EncodeToString(done.Root[:]),
			Snapshot: c.Snapshot, Signed: !done.Signers.None() && c.Snapshot == "",
			LostBytes: done.Lost, MissingBatch: uint64(done.At.Missing), Problems: len(done.Problems),
		})
	}
	said := c.result(done.At, done.Signers)
	if c.Snapshot != "" {
		said = fmt.Sprintf("snapshot %s, root %x; bfsd backup restore accepts it only with --no-trust; taken from %s", c.Snapshot, done.Root[:], said)
	}
	fmt.Fprintf(out, "%s: %s written, %s, %s\n", terminal.Quote(c.Output), terminal.Size(done.Bytes), terminal.Count(done.Files, "inode"), said)
	return nil
}

// result says which state the backup has, what proves it, and what may be missing.
func (c backupCreateCmd) result(at replica.Stored, signers dump.Signers) string {
	if signers.None() && c.Stopped != nil {
		restores := "bfsd backup restore restores them only with --no-trust"
		if at.Signed == 0 || c.Snapshot != "" {
			restores = "bfsd backup restore accepts this backup only with --no-trust"
		}
		return fmt.Sprintf("batch %d, root %x; the changes after checkpoint %d are as replica %d's disk has them: nobody has signed them, so %s",
			at.Seq, at.Root[:], at.Signed, *c.Stopped, restores)
	}
	if signers.None() && c.Mirror != "" {
		return fmt.Sprintf("what is left of checkpoint %d, root %x; nobody has signed that, so bfsd backup restore accepts it only with --no-trust --accept-loss", at.Seq, at.Root[:])
	}
	said := fmt.Sprintf("checkpoint %d, root %x, signed by %s", at.Seq, at.Root[:], signers)
	if c.Newest {
		said += "; if the replicas have lost their quorum, changes of the last 15 seconds before that may be missing: --stopped I finds them on a replica's disk"
	}
	return said
}
