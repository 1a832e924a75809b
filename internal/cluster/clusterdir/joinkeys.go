package clusterdir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"bfsd/internal/base/atomicfile"
	"bfsd/internal/cluster/certs"
	"bfsd/replica/auth"
	"bfsd/replica/epoch"
	"bfsd/replica/wire"
)

const retiredKeys = "retired-keys"

// WriteJoinKey makes the key with which a newcomer fetches the state. The file must not exist.
func WriteJoinKey(path string, cluster auth.ClusterID, passphrase []byte) (auth.PublicKey, error) {
	if err := atomicfile.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return auth.PublicKey{}, fmt.Errorf("making the directory of a join key: %w", err)
	}
	key := auth.GenerateKey()
	who := epoch.Joiner(key.Public()).ID.Principal()
	return key.Public(), auth.WriteKeyFile(path, auth.Identity{Cluster: cluster, Principal: who, Key: key}, passphrase)
}

// JoinHome returns an unused directory replica-I for a join key, relative to dir. That is the one
// beside cluster.toml if possible. If the present replica is gone, and only copies of keys are in
// the way, it moves them to aside: they must not travel to the new machine.
func JoinHome(dir string, id wire.ReplicaID, gone bool) (home, aside string, err error) {
	usual := Replica(dir, id)
	if unused(usual) {
		return Replica("", id), "", nil
	}
	keys, hasTLS := idleKeys(usual)
	if !gone || len(keys) == 0 || hasTLS {
		home, err = unusedBelow(dir, "joining", id)
		return home, "", err
	}
	if aside, err = unusedBelow(dir, retiredKeys, id); err != nil {
		return "", "", err
	}
	aside = filepath.Join(dir, aside)
	return Replica("", id), aside, errors.Join(removeIfThere(aside), os.Rename(usual, aside))
}

// unusedBelow returns name/replica-I, or name-2/replica-I and so on, and makes its parent in dir.
func unusedBelow(dir, name string, id wire.ReplicaID) (string, error) {
	for parent, i := name, 2; ; parent, i = fmt.Sprintf("%s-%d", name, i), i+1 {
		path := filepath.Join(dir, parent)
		if err := atomicfile.MkdirAll(path, 0o700); err != nil {
			return "", err
		}
		if unused(Replica(path, id)) {
			return Replica(parent, id), hideFromGit(path)
		}
	}
}

func unused(home string) bool {
	entries, err := os.ReadDir(home)
	return errors.Is(err, fs.ErrNotExist) || err == nil && len(entries) == 0
}

// idleKeys returns the key files of a directory in which no replica has ever run. hasTLS reports
// whether it also has a front end's certificate, which outlives the keys.
func idleKeys(home string) (keys []string, hasTLS bool) {
	entries, _ := os.ReadDir(home) // an unreadable directory is somebody else's
	for _, e := range entries {
		switch name := e.Name(); {
		case name == certs.Dir:
			hasTLS = true
		case name == "key", strings.HasPrefix(name, "key.replaced-"):
			keys = append(keys, filepath.Join(home, name))
		default:
			return nil, false
		}
	}
	return keys, hasTLS
}

// RemoveJoinKey removes a directory of JoinHome, unless the newcomer lives in it. A certificate stays.
func RemoveJoinKey(home string) error {
	keys, hasTLS := idleKeys(home)
	if len(keys) == 0 {
		return nil
	}
	err := removeIfThere(filepath.Join(home, "key"))
	if err == nil && !hasTLS {
		err = os.Remove(home)
	}
	if err != nil {
		return fmt.Errorf("removing a join key: %w", err)
	}
	return nil
}

// KeyCopies returns what to delete in dir to erase the keys of a replica that does not live there,
// and so cannot erase them. It spares joinHome, a result of JoinHome or "".
func KeyCopies(dir string, id wire.ReplicaID, joinHome string) (paths []string) {
	homes := []string{Replica(dir, id)}
	entries, _ := os.ReadDir(dir) // then only the usual place is known
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), retiredKeys) {
			homes = append(homes, Replica(filepath.Join(dir, e.Name()), id))
		}
	}
	for _, home := range homes {
		switch keys, hasTLS := idleKeys(home); {
		case len(keys) == 0, home == filepath.Join(dir, joinHome):
		case hasTLS:
			paths = append(paths, keys...)
		default:
			paths = append(paths, home)
		}
	}
	return paths
}

// Hosts checks the machines that a flag names, and returns them without spaces and brackets.
func Hosts(hosts []string) (bare []string, err error) {
	for _, host := range hosts {
		bare = append(bare, bareHost(host))
	}
	return bare, checkHosts(hosts, "--port sets the replicas' ports")
}
