package clusterdir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"bfsd/internal/epoch"
	"bfsd/replica/auth"
	"bfsd/replica/auth/atomicfile"
	"bfsd/replica/wire"
)

const retiredKeys = "retired-keys"

// WriteJoinKey makes the key with which a newcomer fetches the state. The file must not exist.
func WriteJoinKey(path string, cluster auth.ClusterID, passphrase []byte) (auth.PublicKey, error) {
	if err := atomicfile.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return auth.PublicKey{}, fmt.Errorf("making the directory of a join key: %w", err)
	}
	key := auth.GenerateKey()
	who := wire.Principal{Role: wire.RoleClient, ID: uint32(epoch.Joiner(key.Public()).ID)}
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
	if !gone || !onlyKeys(usual) {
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

// onlyKeys reports whether a directory has key files, and no replica has ever run in it.
func onlyKeys(home string) bool {
	entries, _ := os.ReadDir(home) // an unreadable directory is somebody else's
	return len(entries) > 0 && !slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		return e.Name() != "key" && !strings.HasPrefix(e.Name(), "key.replaced-")
	})
}

// RemoveJoinKey removes a directory of JoinHome, unless the newcomer lives in it.
func RemoveJoinKey(home string) error {
	if !onlyKeys(home) {
		return nil
	}
	if err := errors.Join(removeIfThere(filepath.Join(home, "key")), os.Remove(home)); err != nil {
		return fmt.Errorf("removing a join key: %w", err)
	}
	return nil
}

// KeyCopies returns the directories in dir with keys of a replica that does not live there, and so
// cannot erase them.
func KeyCopies(dir string, id wire.ReplicaID) []string {
	homes := []string{Replica(dir, id)}
	entries, _ := os.ReadDir(dir) // then only the usual place is known
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), retiredKeys) {
			homes = append(homes, Replica(filepath.Join(dir, e.Name()), id))
		}
	}
	return slices.DeleteFunc(homes, func(home string) bool { return !onlyKeys(home) })
}

// Hosts checks the machines that a flag names, and returns them without spaces and brackets.
func Hosts(hosts []string) (bare []string, err error) {
	for _, host := range hosts {
		bare = append(bare, bareHost(host))
	}
	return bare, checkHosts(hosts, "--port sets the replicas' ports")
}
