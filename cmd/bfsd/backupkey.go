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
	return `A backup key can read every file, and change none. bfsd init makes the first one. Each job that may run at the same time as another needs its own. The command needs an operator's key; bfsd key show lists all keys.`
}

func (c backupAddKeyCmd) Run(p *process) error {
	return c.add(p, config.Client{Name: c.Name, Backup: true})
}

type backupRemoveKeyCmd struct{ removeClientFlags }

func (c backupRemoveKeyCmd) operate(p *process, o *operator.Operator) error {
	return c.remove(p, o, roleBackup)
}
