package main

import (
	"bfsd/internal/admin/operator"
	"bfsd/replica/config"
)

type backupAddKeyCmd struct {
	Name string `arg:"" nonempty:"" help:"The key's name, such as that of the machine that makes the backups."`
	newClientFlags
}

func (backupAddKeyCmd) Help() string {
	return `A backup key can read every file, and change none. Jobs that may run at the same time need one each. The command needs an operator's key.`
}

func (c backupAddKeyCmd) Run(p *process) error {
	return c.add(p, config.Client{Name: c.Name, Backup: true})
}

type backupRemoveKeyCmd struct{ removeClientFlags }

func (c backupRemoveKeyCmd) operate(p *process, o *operator.Operator) error {
	return c.remove(p, o, roleBackup)
}
