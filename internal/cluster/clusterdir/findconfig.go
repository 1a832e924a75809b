package clusterdir

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
)

// configPlaces are the default places of cluster.toml, in search order: those of bfsd up, the guide
// and deploy/install.
var configPlaces = []string{"cluster.toml", "bfsd-data/cluster.toml", "cluster/cluster.toml", "bfsd-cluster/cluster.toml", "/etc/bfsd/cluster.toml"}

// FindConfig returns the first of configPlaces that exists. Without one it returns the first that
// this user may not look at, so that the error says so, or else the first.
func FindConfig() string {
	closed := ""
	for _, path := range configPlaces {
		switch _, err := os.Stat(path); {
		case err == nil:
			return path
		case errors.Is(err, fs.ErrPermission) && closed == "":
			closed = path
		}
	}
	return cmp.Or(closed, configPlaces[0])
}
