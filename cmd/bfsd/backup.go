package main

type backupCmd struct {
	Create    backupCreateCmd    `cmd:"" help:"Back up a running cluster into a signed tar archive."`
	Verify    backupVerifyCmd    `cmd:"" help:"Check that a backup or a mirror is complete and genuine."`
	Restore   backupRestoreCmd   `cmd:"" help:"Make a new cluster from a backup or a mirror."`
	AddKey    backupAddKeyCmd    `cmd:"" help:"Make another backup key, for one more backup job or mirror."`
	RemoveKey backupRemoveKeyCmd `cmd:"" help:"Revoke a backup key for good."`
}

func (backupCmd) Help() string {
	return `A backup is a tar archive of all files and snapshots, signed by the replicas. It survives the loss of the whole cluster.

  bfsd backup create --output backup.tar.zst
  bfsd backup verify backup.tar.zst
  bfsd backup restore backup.tar.zst --trust cluster.toml --dir new --hosts a,b,c,d

To bring files back in a running cluster, use bfsd snapshot restore. For incremental backups, use bfsd mirror.`
}
