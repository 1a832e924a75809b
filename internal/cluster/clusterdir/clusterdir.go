// Package clusterdir has the files of a cluster on a machine: a directory with cluster.toml and, for each member, a
// directory with its key, its data and, while it runs, its lock and pid. It does not know what members do.
package clusterdir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"bfsd/internal/base/atomicfile"
	"bfsd/internal/base/exit"
	"bfsd/replica/auth"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

// Replica is the directory of a replica; cluster.toml is in dir.
func Replica(dir string, id wire.ReplicaID) string {
	return filepath.Join(dir, fmt.Sprintf("replica-%d", id))
}

// Client is the directory of a gateway, backup or operator; cluster.toml is in dir.
func Client(dir string, c *config.Client) string {
	return filepath.Join(dir, fmt.Sprintf("%s-%d", Kind(c), c.ID))
}

// Kind returns "gateway", "backup" or "operator".
func Kind(c *config.Client) string {
	switch {
	case c.Backup:
		return "backup"
	case c.Operator:
		return "operator"
	}
	return "gateway"
}

// keyFile is the key file of any member. person says that it is an operator's or a backup's.
func keyFile(dir string, cluster *config.Cluster, p wire.Principal) (path string, person bool) {
	if p.Role == wire.RoleReplica {
		return filepath.Join(Replica(dir, wire.ReplicaID(p.ID)), "key"), false
	}
	for i := range cluster.Clients {
		if c := &cluster.Clients[i]; c.ID == wire.ClientID(p.ID) {
			return filepath.Join(Client(dir, c), "key"), !c.IsGateway()
		}
	}
	panic(fmt.Sprintf("clusterdir: the cluster has no %v", p))
}

// Write calls more unless it is nil, writes every member's key, and then writes cluster.toml. The file "making"
// exists meanwhile. It tells an interrupted attempt, whose keys may be overwritten, from a cluster that has lost its
// cluster.toml: without those keys its data would be worthless. Its lock keeps two processes from mixing their keys.
//
// The passphrase encrypts all keys unless it is nil.
func Write(dir string, cluster *config.Cluster, ids []auth.Identity, passphrase []byte, more func() error) error {
	return WriteEncrypted(dir, cluster, ids, passphrase, passphrase, more)
}

// WriteEncrypted is Write with another passphrase, personal, for operators and backups.
func WriteEncrypted(dir string, cluster *config.Cluster, ids []auth.Identity, passphrase, personal []byte, more func() error) error {
	path, making := filepath.Join(dir, "cluster.toml"), filepath.Join(dir, "making")
	if err := free(path); err != nil {
		return err
	}
	if _, err := os.Stat(making); errors.Is(err, fs.ErrNotExist) {
		for _, id := range ids {
			key, _ := keyFile(dir, cluster, id.Principal)
			if _, err := os.Stat(key); err == nil {
				return fmt.Errorf("making a cluster: %s holds the key of %v, but no cluster.toml; restore that file, or choose another --dir", dir, id.Principal)
			}
		}
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("making a cluster: %w", err)
	}
	release, err := lockMaking(making)
	if err != nil {
		return fmt.Errorf("making a cluster: %w", err)
	}
	defer release()
	if err := free(path); err != nil { // another process has just finished
		return errors.Join(err, removeIfThere(making))
	}
	if more != nil {
		if err := more(); err != nil {
			return err
		}
	}
	defer exit.Hold()()
	if err := hideFromGit(dir); err != nil {
		return fmt.Errorf("making a cluster: %w", err)
	}
	for _, id := range ids {
		key, person := keyFile(dir, cluster, id.Principal)
		keyPassphrase := passphrase
		if person {
			keyPassphrase = personal
		}
		if err := writeKey(key, id, keyPassphrase); err != nil {
			return err
		}
	}
	if err := cluster.Save(path); err != nil {
		return err
	}
	if err := removeIfThere(making); err != nil {
		return fmt.Errorf("making a cluster: %w", err)
	}
	return nil
}

// hideFromGit keeps keys and data out of a git repository around the directory. It leaves an existing .gitignore alone.
func hideFromGit(dir string) error {
	const private = "# private keys and data\n/replica-*/\n/gateway-*/\n/backup-*/\n/operator-*/\n/genesis\n"
	f, err := os.OpenFile(filepath.Join(dir, ".gitignore"), os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o644)
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	if err != nil {
		return err
	}
	_, err = f.WriteString(private)
	return errors.Join(err, f.Close())
}

// free fails if there is a cluster file.
func free(path string) error {
	if _, err := os.Stat(path); err == nil {
		return fmt.Errorf("making a cluster: %s exists; choose another --dir", path)
	}
	return nil
}

func removeIfThere(path string) error {
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// writeKey writes a member's key, makes the directory around it, and replaces any leftover key.
func writeKey(path string, id auth.Identity, passphrase []byte) error {
	if err := atomicfile.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return fmt.Errorf("making the directory of %v: %w", id.Principal, err)
	}
	if err := removeIfThere(path); err != nil {
		return fmt.Errorf("removing the left-over key of %v: %w", id.Principal, err)
	}
	return auth.WriteKeyFile(path, id, passphrase)
}

// Rekey makes a member's new key in its directory, and saves the public key in the cluster file; key points to the
// member's entry there. It renames the old key file. After an error the old key is still in use.
func Rekey(cluster *config.Cluster, path string, who wire.Principal, key *auth.PublicKey, home string, passphrase []byte) error {
	id := auth.Identity{Cluster: cluster.ID, Principal: who, Key: auth.GenerateKey()}
	*key = id.Key.Public()
	if err := cluster.Validate(); err != nil {
		return fmt.Errorf("the new cluster.toml would not be valid: %w", err)
	}
	defer exit.Hold()()
	made := filepath.Join(home, "key.new")
	if err := writeKey(made, id, passphrase); err != nil {
		return err
	}
	if err := cluster.Save(path); err != nil {
		return errors.Join(err, os.Remove(made))
	}
	return InstallKey(home, made, who)
}

// InstallKey makes a file in a member's directory its key, and renames the old one.
func InstallKey(home, file string, who wire.Principal) error {
	defer exit.Hold()()
	key := filepath.Join(home, "key")
	if err := os.Rename(key, nameAside(key)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("setting the old key of %v aside: %w", who, err)
	}
	if err := os.Rename(file, key); err != nil {
		return fmt.Errorf("putting the new key of %v in its place: %w", who, err)
	}
	return nil
}

// nameAside returns an unused name for an old key.
func nameAside(key string) string {
	for i := 1; ; i++ {
		old := fmt.Sprintf("%s.replaced-%d", key, i)
		if _, err := os.Lstat(old); err != nil {
			return old
		}
	}
}
