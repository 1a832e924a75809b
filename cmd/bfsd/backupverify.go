package main

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"time"

	"bfsd/internal/admin/backup"
	"bfsd/internal/admin/dump"
	"bfsd/internal/base/terminal"
	"bfsd/replica/config"
)

// archiveFlags name a backup to read, and whose signatures count.
type archiveFlags struct {
	Archive string `arg:"" placeholder:"ARCHIVE" help:"The file that bfsd backup create wrote, plain or compressed with gzip or zstd; - is standard input. Or the directory of bfsd mirror."`
	trustFlags
	DropUnsigned bool `help:"Of a backup from bfsd backup create --stopped, take only the last signed checkpoint, and give up the changes after it."`
}

// job describes the backup to read. config is as for trustedFile.
func (f archiveFlags) job(p *process, config string) (dump.Restore, error) {
	trust, err := f.trustedFile(config)
	return dump.Restore{Archive: f.Archive, Trust: trust, DropUnsigned: f.DropUnsigned, Tell: p.tell}, err
}

type backupVerifyCmd struct {
	archiveFlags
	JSON bool `name:"json" help:"Print the result as one JSON object."`
}

func (backupVerifyCmd) Help() string {
	return `Checks every byte against the replicas' signatures, and then the consistency of the file system. It needs cluster.toml, but no running cluster and no key.

Exit code 0: the backup is sound; 5: it is damaged, has lost data, is forged, of another cluster, or no backup; 1 or 2: any other error, also if nobody signed all of it, or if the trusted cluster.toml has other keys than those that did.`
}

func (c backupVerifyCmd) Run(p *process) error { return c.verify(p, "") }

// verify is Run for a command that has --config.
func (c backupVerifyCmd) verify(p *process, config string) error {
	job, err := c.job(p, config)
	if err != nil {
		return err
	}
	job.Check = true
	in, err := job.Open()
	if err != nil {
		return err
	}
	defer in.Release()
	v, err := verifyBackup(p, job, in)
	if err != nil {
		return err
	}
	if c.JSON {
		err = p.printJSON(v.report)
	} else {
		v.report.print(p)
	}
	return cmp.Or(job.CheckComplete(&v.Manifest), err)
}

// verifiedBackup is a backup whose contents and signatures have been checked.
type verifiedBackup struct {
	*backup.Backup
	cluster *config.Cluster // that made it
	report  backupReport
}

// backupReport is the output of bfsd backup verify --json.
type backupReport struct {
	Archive      string    `json:"archive"`
	Cluster      string    `json:"cluster"`
	Checkpoint   uint64    `json:"checkpoint"`
	Root         string    `json:"root"`
	Taken        time.Time `json:"taken"`
	Inodes       uint64    `json:"inodes"`
	Bytes        uint64    `json:"bytes"`
	LostBytes    uint64    `json:"lost_bytes"`    // the backup has zeros for them
	MissingBatch uint64    `json:"missing_batch"` // as for bfsd backup create
	Trusted      bool      `json:"trusted"`       // the file of --trust proves the signatures
	Signatures   string    `json:"signatures"`    // in words

	loss string // in words; "" if there is none
}

func verifyBackup(p *process, job dump.Restore, in dump.Source) (*verifiedBackup, error) {
	b, err := job.Read(p.ctx, in, p.byteProgress)
	if err != nil {
		return nil, err
	}
	cluster, signatures, err := job.Verify(b)
	if err != nil {
		return nil, err
	}
	m := &b.Manifest
	if b.Undone {
		p.tell(fmt.Sprintf("--drop-unsigned leaves out the changes after checkpoint %d. The files that tar unpacks have them, and are not proved", m.Sequence))
	}
	s := b.State.Snapshot()
	defer s.Release()
	bytes, inodes := s.Usage()
	return &verifiedBackup{b, cluster, backupReport{
		Archive: job.Archive, Cluster: cluster.ID.String(), Checkpoint: m.Sequence, Root: hex.EncodeToString(m.Root[:]), Taken: m.Taken,
		Inodes: inodes, Bytes: bytes, LostBytes: m.Lost, MissingBatch: m.Missing, Trusted: job.Trust != "", Signatures: signatures, loss: dump.Loss(m),
	}}, nil
}

func (r backupReport) print(p *process) {
	health := "sound"
	if r.loss != "" {
		health = "DAMAGED: it " + r.loss
	}
	fmt.Fprintf(p.stdout, "%s: %s; cluster %s, checkpoint %d, taken %s; %s, %s of files and snapshots\n  root %s\n  %s\n",
		terminal.Quote(r.Archive), health, r.Cluster, r.Checkpoint, terminal.Time(r.Taken), terminal.Count(r.Inodes, "inode"), terminal.Size(r.Bytes), r.Root, r.Signatures)
}
