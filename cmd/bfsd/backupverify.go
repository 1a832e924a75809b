package main

import (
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
	Trust   string `placeholder:"FILE" nonempty:"" help:"A trusted copy of the cluster's cluster.toml, which says whose signatures count. It may be from before bfsd member changed the replicas. Changes that nobody signed (bfsd backup create --stopped) are then left out. Without this flag the copy in the backup is used, which reveals damage but no forgery."`
}

type backupVerifyCmd struct {
	archiveFlags
	JSON bool `name:"json" help:"Print one JSON object instead of text."`
}

func (backupVerifyCmd) Help() string {
	return `Checks every byte of a backup against the digest that f+1 replicas signed, and then the consistency of the file system in it. It needs no cluster and no key, and changes nothing.

Exit code 0: the backup is sound; 5: it is damaged, forged or no backup; 1 or 2: any other error, also if --trust names a file with other keys than those that signed the backup.`
}

func (c backupVerifyCmd) Run(p *process) error {
	job := dump.Import{Archive: c.Archive, Check: true, Trust: c.Trust, Tell: p.tell}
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
		return p.printJSON(v.report)
	}
	v.report.print(p)
	return nil
}

// verifiedBackup is a backup whose contents and signatures have been checked.
type verifiedBackup struct {
	*backup.Backup
	cluster *config.Cluster // that made it
	report  backupReport
}

// backupReport is the output of bfsd backup verify --json.
type backupReport struct {
	Archive    string    `json:"archive"`
	Cluster    string    `json:"cluster"`
	Checkpoint uint64    `json:"checkpoint"`
	Root       string    `json:"root"`
	Taken      time.Time `json:"taken"`
	Inodes     uint64    `json:"inodes"`
	Bytes      uint64    `json:"bytes"`
	LostBytes  uint64    `json:"lost_bytes"` // the backup has zeros for them
	Trusted    bool      `json:"trusted"`    // the file of --trust proves the signatures
	Signatures string    `json:"signatures"` // in words
}

func verifyBackup(p *process, job dump.Import, in dump.Source) (*verifiedBackup, error) {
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
		p.tell(fmt.Sprintf("WARNING: --trust leaves out the changes after checkpoint %d, which only one replica's disk had and nobody signed. "+
			"The files that tar unpacks have them, and are not proved. To restore them too, if you trust that disk, restore without --trust", m.Sequence))
	}
	s := b.State.Snapshot()
	defer s.Release()
	bytes, inodes := s.Usage()
	return &verifiedBackup{b, cluster, backupReport{
		Archive: job.Archive, Cluster: cluster.ID.String(), Checkpoint: m.Sequence, Root: hex.EncodeToString(m.Root[:]), Taken: m.Taken,
		Inodes: inodes, Bytes: bytes, LostBytes: m.Lost, Trusted: job.Trust != "", Signatures: signatures,
	}}, nil
}

func (r backupReport) print(p *process) {
	health := "sound"
	if r.LostBytes > 0 {
		health = fmt.Sprintf("DAMAGED: it has zeros for %s that the replica's disk had lost", terminal.Size(r.LostBytes))
	}
	fmt.Fprintf(p.stdout, "%s: %s; cluster %s, checkpoint %d, taken %s; %s, %s of files and snapshots\n  root %s\n  %s\n",
		r.Archive, health, r.Cluster, r.Checkpoint, terminal.Time(r.Taken), terminal.Count(r.Inodes, "inode"), terminal.Size(r.Bytes), r.Root, r.Signatures)
}
