package main

import (
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"bfsd/internal/admin/backup"
	"bfsd/internal/admin/dump"
	"bfsd/internal/base/exit"
	"bfsd/internal/base/parse"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/replica/config"
)

type importCmd struct {
	Archive string `arg:"" placeholder:"ARCHIVE" help:"The backup that bfsd export wrote, plain or compressed with gzip or zstd; - is standard input. Or the directory of bfsd mirror."`
	Check   bool   `help:"Only check the whole backup; do not make a cluster."`
	Trust   string `placeholder:"FILE" nonempty:"" help:"A trusted copy of the old cluster's cluster.toml, which says whose signatures count. It may be from before bfsd member changed the replicas. Changes that nobody signed (bfsd export --stopped) are then left out. Without it the copy in the backup is used, which reveals damage but no forgery."`

	Dir            string        `placeholder:"DIR" help:"Write the new cluster here; DIR must not hold one."`
	Hosts          []string      `placeholder:"HOST" help:"The new replicas' machines, one for each: 4, 7, 10 or 13 names or addresses."`
	Port           int           `default:"12050" help:"As for bfsd init (${default})."`
	Listen         string        `placeholder:"ADDRESS" help:"As for bfsd init."`
	Gateways       []string      `default:"gateway" placeholder:"NAME" help:"As for bfsd init (${default})."`
	Backups        []string      `default:"backup" placeholder:"NAME" help:"As for bfsd init (${default})."`
	Operators      []string      `default:"operator" placeholder:"NAME" help:"As for bfsd init (${default})."`
	NFSClients     []string      `name:"nfs-clients" placeholder:"NETWORK" help:"Let only NFS clients on these networks mount the replicas directly, as far as the backup's export policy admits them."`
	Durability     string        `default:"disk" enum:"memory,os,disk" help:"As for bfsd init (${default})."`
	RecoveryPeriod time.Duration `placeholder:"TIME" help:"As for bfsd init."`
	PassphraseFile string        `type:"path" placeholder:"FILE" help:"Encrypt the key files with the passphrase in this file's first line."`
	Seal           string        `type:"path" placeholder:"FILE" help:"As for bfsd init."`
	MaxBytes       parse.Bytes   `placeholder:"BYTES" help:"The new file system's size (default: as in the backup)."`
	MaxFiles       uint64        `placeholder:"N" help:"The most files, directories and links it holds (default: as in the backup)."`
}

func (importCmd) Help() string {
	return `Checks every byte of a backup against the digest that f+1 replicas of the old cluster signed, and the invariants of the file system in it. Then it makes a new cluster with new keys, as bfsd init does, whose replicas start with the files of the backup. Besides cluster.toml and the members' directories it writes DIR/genesis: copy that file, too, to each replica's machine, beside cluster.toml. On one machine, bfsd up --dir DIR runs the cluster.

The export policy of the old cluster stays in force, for front ends with the same names. The command names each export that loses one.

NFS clients must unmount the old cluster and mount the new one: it is another file system to them.

Exit code 0: success; 5: the file is damaged, forged or no backup; 1 or 2: any other error, also if --trust names a file with other keys than those that signed the backup. Test your backups: bfsd import --check FILE.`
}

func (c importCmd) Run(p *process) error {
	flags := clusterFlags{
		Dir: c.Dir, Hosts: c.Hosts, Port: c.Port, Listen: c.Listen, Gateways: c.Gateways, Backups: c.Backups, Operators: c.Operators,
		NFSClients: c.NFSClients, Durability: c.Durability, RecoveryPeriod: c.RecoveryPeriod, PassphraseFile: c.PassphraseFile, Seal: c.Seal,
	}
	if !c.Check {
		if c.Dir == "" || len(c.Hosts) == 0 {
			return exit.With(exit.Usage, errors.New("--dir and --hosts are missing: where to write the new cluster, and its machines; --check needs neither"))
		}
		if err := clusterdir.Plan(flags).Check(); err != nil {
			return err
		}
		// A trial finds the other wrong flags before the archive is read, which may take hours.
		if _, _, err := config.Generate(clusterdir.Plan(flags).Options(config.Limits{})); err != nil {
			return err
		}
	}
	job := dump.Import{Archive: c.Archive, Check: c.Check, Trust: c.Trust, Dir: c.Dir}
	in, err := job.Open()
	if err != nil {
		return err
	}
	defer in.Release()
	b, err := job.Read(p.ctx, in, p.byteProgress)
	if err != nil {
		return err
	}
	old, by, err := job.Verify(b)
	if err != nil {
		return err
	}
	c.printSummary(p, b, old, by)
	if c.Check {
		return nil
	}
	limits := config.Limits{MaxBytes: uint64(c.MaxBytes), MaxInodes: c.MaxFiles, Duplicates: old.Limits.Duplicates}
	cluster, notes, err := dump.NewCluster(p.ctx, clusterdir.Plan(flags), limits, old, b.State, in.Pages)
	if err != nil {
		return err
	}
	flags.printMembers(p, cluster)
	for _, note := range notes {
		fmt.Fprintf(p.stdout, "  %s\n", terminal.Visible(note))
	}
	if !onlyHere(cluster) {
		fmt.Fprintf(p.stdout, "  copy %s to each replica's machine too, beside cluster.toml; it can be deleted once the replica has started\n", terminal.Quote(filepath.Join(c.Dir, "genesis")))
	}
	offerDeploy(p, cluster, "\nNext, start the replicas as services (on the old cluster's machines, add --restore)", deployCommand(filepath.Join(c.Dir, "cluster.toml")))
	return nil
}

func (c importCmd) printSummary(p *process, b *backup.Backup, old *config.Cluster, by string) {
	m := &b.Manifest
	s := b.State.Snapshot()
	defer s.Release()
	bytes, files := s.Usage()
	verdict := "sound"
	if m.Lost > 0 {
		verdict = fmt.Sprintf("DAMAGED: it has zeros for %s that the exported disk had lost", terminal.Size(m.Lost))
	}
	fmt.Fprintf(p.stdout, "%s: %s; cluster %v, checkpoint %d, taken %s; %d inodes, %s\n  root %x\n  %s\n",
		c.Archive, verdict, old.ID, m.Sequence, m.Taken.Local().Format(time.DateTime), files, terminal.Size(bytes), m.Root[:], by)
	if b.Undone {
		p.tell(fmt.Sprintf("WARNING: --trust leaves out the changes after checkpoint %d, which only one replica's disk had and nobody signed. "+
			"The files that tar unpacks have them, and are not proved. To restore them too, if you trust that disk, import without --trust", m.Sequence))
	}
}
