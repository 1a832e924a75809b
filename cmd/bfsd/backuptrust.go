package main

import (
	"cmp"
	"errors"
	"io/fs"
	"os"

	"bfsd/internal/base/exit"
	"bfsd/internal/cluster/clusterdir"
)

// trustFlags say whose signatures on a backup count.
type trustFlags struct {
	Trust   string `xor:"trust" placeholder:"FILE" nonempty:"" help:"A trusted copy of the cluster's cluster.toml, which says whose signatures count. It may be from before bfsd member changed the replicas (default: the one that other commands find)."`
	NoTrust bool   `xor:"trust" help:"Accept a backup of any cluster, or one that nobody signed. That still reveals damage, but no forgery."`
}

// trustedFile returns the cluster.toml to verify against; "" with --no-trust. config is the command's
// --config, or "" if it has none. If no file is named or found, it fails with errNoTrustedFile.
func (f trustFlags) trustedFile(config string) (string, error) {
	if f.NoTrust || f.Trust != "" {
		return f.Trust, nil
	}
	found := clusterdir.FindConfig()
	file := cmp.Or(config, os.Getenv("BFSD_CONFIG"), found)
	_, err := os.Stat(file)
	if file == found && errors.Is(err, fs.ErrNotExist) {
		return "", errNoTrustedFile
	}
	return file, nil
}

var errNoTrustedFile = exit.With(exit.Usage, errors.New("found no cluster.toml to verify the backup against: "+
	"name a trusted copy with --trust FILE, or add --no-trust, which reveals damage but no forgery"))
