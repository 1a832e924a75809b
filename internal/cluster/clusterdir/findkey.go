package clusterdir

import (
	"cmp"
	"path/filepath"

	"golang.org/x/sys/unix"

	"bfsd/replica/config"
)

// OperatorsWithKeys names the operators whose keys are in dir, and readable for this user.
func OperatorsWithKeys(dir string, clients []config.Client) (names []string) {
	for i := range clients {
		c := &clients[i]
		if c.Operator && unix.Access(filepath.Join(Client(dir, c), "key"), unix.R_OK) == nil {
			names = append(names, c.Name)
		}
	}
	return names
}

// FindKey returns the key file in dir of the first client that fits, and whose key this user can
// read. If there is none, it returns the path that the first one's key would have; "" if no client
// fits.
func FindKey(dir string, clients []config.Client, fits func(*config.Client) bool) string {
	var first string
	for i := range clients {
		if !fits(&clients[i]) {
			continue
		}
		path := filepath.Join(Client(dir, &clients[i]), "key")
		if unix.Access(path, unix.R_OK) == nil {
			return path
		}
		first = cmp.Or(first, path)
	}
	return first
}
