package main

import (
	"path/filepath"

	"bfsd/internal/admin/supervisor"
	"bfsd/internal/cluster/clusterdir"
)

// refuseCopy keeps a command in a copy of a cluster's directory away from the original. It checks
// every command that has --config, except those that are known to use no replica's address. So the
// files of a cold copy can still be checked and saved.
func (c *command) refuseCopy() error {
	if supervisor.IsChild() { // bfsd up has checked
		return nil
	}
	switch selected := c.Selected().Target.Interface().(type) {
	case fsckCmd, keyMakeCmd:
		return nil
	case backupCreateCmd:
		if selected.Stopped != nil || selected.Mirror != "" {
			return nil
		}
	case setAsideCmd:
		if selected.Dir != "" {
			return clusterdir.RefuseSharedHome(selected.Dir)
		}
	case replicaCmd:
		if err := clusterdir.RefuseCopy(selected.Config); err != nil {
			return err
		}
		return clusterdir.RefuseSharedHome(selected.dataDir())
	case rescueBeginCmd:
		for _, path := range selected.Copies {
			if err := clusterdir.RefuseCopy(path); err != nil {
				return err
			}
		}
	case initCmd:
		if selected.Replace != nil || selected.ReplaceClient != nil {
			return clusterdir.RefuseCopy(filepath.Join(selected.Dir, "cluster.toml"))
		}
	}
	for _, flag := range c.Flags() {
		if flag.Name == "config" {
			return clusterdir.RefuseCopy(flag.Target.String())
		}
	}
	return nil
}
