package clusterdir

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"

	"bfsd/internal/base/exit"
	"bfsd/internal/base/terminal"
	"bfsd/replica/config"
	"bfsd/replica/wire"
)

// ReplaceReplica lets a new machine take the place of a dead replica: the same number with another
// key. The old key is worthless afterwards, wherever the dead machine's disk ends up. The new
// replica cannot know its predecessor's votes, but it learns how far they may have got before it
// votes itself (replica/pbft, rejoin), so it needs no special care here.
//
// Replicas read their configuration only at the start, so the others have to restart with the new
// one. If the replica's key still exists, no replacement is needed: the key in an empty directory
// is enough.
//
// It writes the new key and cluster.toml, and returns the changed cluster. It refuses while the
// replica runs here or has data here. Only with clearText may an encrypted key lose its passphrase.
func ReplaceReplica(ctx context.Context, dir string, id uint32, hosts []string, passphrase []byte, clearText bool) (*config.Cluster, error) {
	path, cluster, err := clusterIn(ctx, dir)
	if err != nil {
		return nil, err
	}
	if int64(id) >= int64(cluster.N()) {
		return nil, exit.With(exit.Usage, fmt.Errorf("--replace %d: the cluster has replicas 0 to %d", id, cluster.N()-1))
	}
	if err := move(&cluster.Replicas[id], hosts); err != nil {
		return nil, err
	}
	who := wire.Principal{Role: wire.RoleReplica, ID: id}
	home := Replica(dir, wire.ReplicaID(id))
	if err := vacant(home, id); err != nil {
		return nil, err
	}
	if passphrase == nil && !clearText {
		if err := KeepEncrypted("--passphrase-file", ReplicaKeyFiles(dir, wire.ReplicaID(id))...); err != nil {
			return nil, err
		}
	}
	return cluster, Rekey(cluster, path, who, &cluster.Replicas[id].Key, home, passphrase)
}

// clusterIn loads the cluster in a directory, with its current replicas. No member would use a
// replica's key for an ended epoch, and an operator's new key proves no earlier change.
func clusterIn(ctx context.Context, dir string) (path string, cluster *config.Cluster, err error) {
	path = filepath.Join(dir, "cluster.toml")
	if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) {
		return "", nil, fmt.Errorf("--dir %s holds no cluster.toml: name the directory that bfsd init made", dir)
	}
	epochs, err := Follow(ctx, path, nil)
	if err != nil {
		return "", nil, err
	}
	now := *epochs.Chain().Cluster()
	now.Replicas, now.Clients = slices.Clone(now.Replicas), slices.Clone(now.Clients)
	return path, &now, nil
}

// move changes the replica's host and keeps its ports.
func move(replica *config.Replica, hosts []string) error {
	switch len(hosts) {
	case 0:
		return nil
	case 1:
	default:
		return exit.With(exit.Usage, fmt.Errorf("--replace %d with %d names in --hosts: name only the machine that takes its place", replica.ID, len(hosts)))
	}
	if err := checkHosts(hosts, fmt.Sprintf("replica %d keeps its ports, which cluster.toml has", replica.ID)); err != nil {
		return err
	}
	for _, addr := range []*string{&replica.Peer, &replica.NFS, &replica.Status} {
		if *addr == "" {
			continue
		}
		_, port, err := net.SplitHostPort(*addr)
		if err != nil {
			return fmt.Errorf("the address %s of replica %d: %w", terminal.Quote(*addr), replica.ID, err)
		}
		*addr = net.JoinHostPort(bareHost(hosts[0]), port)
	}
	return nil
}

// vacant makes sure that no data are in the way that may still be needed.
func vacant(home string, id uint32) error {
	if InUse(home) {
		return fmt.Errorf("replica %d is running from %s: stop it for good before you replace it", id, home)
	}
	if _, err := os.Lstat(filepath.Join(home, "store")); err == nil {
		return fmt.Errorf("%s holds the data of replica %d: if they are intact, start the replica; if not, and bfsd status says that the others work, rename that directory first", home, id)
	}
	return nil
}

// ReplaceClient gives a client of a cluster without an operator a new key, and keeps its number and
// name. The replicas refuse the old key once a quorum has read the new cluster.toml.
//
// It writes the new key and cluster.toml, and returns the changed cluster and client. passphrase
// encrypts a gateway's key, and personal any other. Only with clearText may an encrypted key lose that.
func ReplaceClient(ctx context.Context, dir string, id wire.ClientID, passphrase, personal []byte, clearText bool) (*config.Cluster, *config.Client, error) {
	path, cluster, err := clusterIn(ctx, dir)
	if err != nil {
		return nil, nil, err
	}
	i := slices.IndexFunc(cluster.Clients, func(c config.Client) bool { return c.ID == id })
	if i < 0 {
		return nil, nil, exit.With(exit.Usage, fmt.Errorf("--replace-client %d: %s has no [[client]] with that id", id, path))
	}
	client := &cluster.Clients[i]
	if client.KeyNumber > 0 || slices.ContainsFunc(cluster.Clients, func(c config.Client) bool { return c.Operator }) {
		return nil, nil, fmt.Errorf("--replace-client %d: the cluster has an operator, so no cluster.toml changes a key: use bfsd key replace --config %s %d, "+
			"or bfsd rescue begin if the keys of all operators are lost", id, terminal.Quote(path), id)
	}
	flag := "--passphrase-file"
	if !client.IsGateway() {
		passphrase, flag = personal, "--encrypt"
	}
	if passphrase == nil && !clearText {
		if err := KeepEncrypted(flag, ClientKeyFiles(dir, client, cluster.Clients)...); err != nil {
			return nil, nil, err
		}
	}
	who := id.Principal()
	return cluster, client, Rekey(cluster, path, who, &client.Key, Client(dir, client), passphrase)
}
