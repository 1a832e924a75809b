package main

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"bfsd/internal/admin/dump"
	"bfsd/internal/base/exit"
	"bfsd/internal/base/parse"
	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/replica/config"
)

type backupRestoreCmd struct {
	archiveFlags

	AcceptLoss     bool          `help:"Restore what is left of an archive that bfsd backup create wrote from a damaged disk or mirror."`
	Dir            string        `placeholder:"DIR" help:"Write the new cluster here; DIR must not hold one. Required."`
	Hosts          []string      `placeholder:"HOST" help:"The new replicas' machines, one for each: 4, 7, 10 or 13 names or addresses. Required."`
	Port           int           `default:"12050" help:"As for bfsd init (${default})."`
	Listen         string        `placeholder:"ADDRESS" help:"As for bfsd init."`
	Gateways       []string      `default:"gateway" placeholder:"NAME" help:"As for bfsd init (${default})."`
	Backups        []string      `default:"backup" placeholder:"NAME" help:"As for bfsd init (${default})."`
	Operators      []string      `default:"operator" placeholder:"NAME" help:"As for bfsd init (${default})."`
	NFSClients     []string      `name:"nfs-clients" placeholder:"NETWORK" help:"NFS clients on these networks keep what the backup's export policy gives them (default: only each front end's own host does)."`
	Machines       []string      `nonempty:"" placeholder:"NAME" help:"So do these client hosts of bfsd machine add (default: none)."`
	Squash         string        `enum:"none,root,all," default:"" placeholder:"none|root|all" help:"Which users of --nfs-clients become nobody (default: as in the backup, or else root)."`
	Durability     string        `default:"disk" enum:"memory,os,disk" help:"As for bfsd init (${default})."`
	RecoveryPeriod time.Duration `placeholder:"TIME" help:"As for bfsd init."`
	PassphraseFile string        `type:"path" placeholder:"FILE" help:"Encrypt the key files with the passphrase in this file's first line."`
	Encrypt        string        `name:"encrypt" type:"path" placeholder:"FILE" help:"As for bfsd init."`
	MaxBytes       parse.Bytes   `placeholder:"SIZE" help:"The new file system's size (default: as in the backup)."`
	MaxFiles       uint64        `placeholder:"N" help:"The most files, directories and links it holds (default: as in the backup)."`
}

func (backupRestoreCmd) Help() string {
	return `Checks a backup as bfsd backup verify does, with the same exit codes. Then it makes a new cluster with new keys, as bfsd init does, and writes the files to DIR/genesis. Start it with bfsd deploy, or on one machine with bfsd up --dir DIR. Clients must unmount the old cluster and mount the new one. To bring files back in a running cluster, use bfsd snapshot restore instead.

The old export policy stays in force, but only for front ends with the same names, and for the client hosts in --nfs-clients and --machines: others may have been revoked since. The command names those that it leaves out. See docs/backup.md.`
}

func (c backupRestoreCmd) Run(p *process) error {
	flags := clusterFlags{
		Dir: c.Dir, Hosts: c.Hosts, Port: c.Port, Listen: c.Listen, Gateways: c.Gateways, Backups: c.Backups, Operators: c.Operators,
		NFSClients: c.NFSClients, Squash: c.Squash, Durability: c.Durability, RecoveryPeriod: c.RecoveryPeriod, PassphraseFile: c.PassphraseFile, Encrypt: c.Encrypt,
	}
	if err := flags.checkRestore(uint64(c.MaxBytes), c.MaxFiles); err != nil {
		return err
	}
	job, err := c.job(p, "")
	if err != nil {
		return err
	}
	job.Dir = c.Dir
	in, err := job.Open()
	if err != nil {
		return err
	}
	defer in.Release()
	v, err := verifyBackup(p, job, in)
	if err != nil {
		return err
	}
	v.report.print(p)
	if err := job.CheckComplete(&v.Manifest); err != nil && !c.AcceptLoss {
		return err
	}
	if err := clusterdir.Plan(flags).CheckNewNames(v.cluster.Clients); err != nil {
		return err
	}
	limits := config.Limits{MaxBytes: uint64(c.MaxBytes), MaxInodes: c.MaxFiles, Duplicates: v.cluster.Limits.Duplicates}
	cluster, notes, err := dump.NewCluster(p.ctx, clusterdir.Plan(flags), c.Machines, limits, v.cluster, v.State, in.Pages)
	if err != nil {
		return err
	}
	flags.printMembers(p, cluster)
	for _, note := range notes {
		fmt.Fprintf(p.stdout, "  %s\n", terminal.Message(note))
	}
	offerDeploy(p, cluster, "\nNext, start the replicas as services (on the old cluster's machines, add --restore)", deployCommand(filepath.Join(c.Dir, "cluster.toml")))
	return nil
}

// checkRestore finds wrong flags before the archive is read, which may take hours. A limit of 0
// stands for that of the backup.
func (c clusterFlags) checkRestore(maxBytes, maxFiles uint64) error {
	if c.Dir == "" || len(c.Hosts) == 0 {
		return exit.With(exit.Usage, errors.New("--dir and --hosts are missing: where to write the new cluster, and its machines; bfsd backup verify needs neither"))
	}
	plan := clusterdir.Plan(c)
	if err := plan.Check(); err != nil {
		return err
	}
	if _, _, err := plan.Passphrases(); err != nil {
		return err
	}
	limits := config.DefaultLimits()
	limits.MaxBytes = cmp.Or(maxBytes, limits.MaxBytes)
	limits.MaxInodes = cmp.Or(maxFiles, limits.MaxInodes)
	_, _, err := config.Generate(plan.Options(limits))
	return err
}
