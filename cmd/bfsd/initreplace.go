package main

import (
	"fmt"
	"path/filepath"

	"bfsd/internal/base/terminal"
	"bfsd/internal/cluster/clusterdir"
	"bfsd/replica/wire"
)

// replaceReplica gives a replica a new key, and prints the next steps.
func (c initCmd) replaceReplica(p *process, id uint32, passphrase []byte) error {
	if err := c.ask(p, fmt.Sprintf("This overwrites the key of replica %d in %s. The old key stops working once the replicas have the new cluster.toml.", id, terminal.Quote(c.Dir))); err != nil {
		return err
	}
	cluster, err := clusterdir.ReplaceReplica(p.ctx, c.Dir, id, c.Hosts, passphrase, c.NoEncrypt)
	if err != nil {
		return err
	}
	home := clusterdir.Replica(c.Dir, wire.ReplicaID(id))
	config, me := filepath.Join(c.Dir, "cluster.toml"), cluster.Replicas[id]
	fmt.Fprintf(p.stdout, "replica %d has a new key, in %s and %s.\n\n", id, terminal.Quote(config), terminal.Quote(filepath.Join(home, "key")))
	fmt.Fprintf(p.stdout, "1. One at a time, copy the new cluster.toml to each of these and restart it; go on to the next only when\n"+
		"   bfsd wait --config %s --id NUMBER   returns.\n"+
		"   In a group of four, calls wait during each restart, as two replicas are then missing.\n", terminal.Quote(config))
	for _, other := range cluster.Replicas {
		if other.ID != me.ID {
			fmt.Fprintf(p.stdout, "     replica %d at %s\n", other.ID, other.Peer)
		}
	}
	fmt.Fprintf(p.stdout, "2. Copy cluster.toml and the directory %s to the new machine, %s, and start it:\n"+
		"     bfsd replica --config cluster.toml --id %d\n"+
		"   It fetches the state from the others, and votes once it cannot contradict its predecessor.\n", terminal.Quote(filepath.Base(home)), me.Peer, me.ID)
	fmt.Fprintf(p.stdout, "3. Copy the new cluster.toml to the gateways and backup machines too, and restart the gateways.\n"+
		"4. Delete %s here, unless this is the new machine: only the replica needs its key.\n", terminal.Quote(home))
	offerDeploy(p, cluster, "For services, this does all steps", deployCommand(config, "--pause"))
	fmt.Fprintf(p.stdout, tlsReminder+"\n", cluster.FrontEndName(wire.ClientID(id)))
	return nil
}

// replaceClient gives a client a new key, and prints the next steps.
func (c initCmd) replaceClient(p *process, id wire.ClientID, passphrase, personal []byte) error {
	if err := c.ask(p, fmt.Sprintf("This overwrites the key of client %d in %s. The old key stops working once the replicas have the new cluster.toml.", id, terminal.Quote(c.Dir))); err != nil {
		return err
	}
	cluster, me, err := clusterdir.ReplaceClient(p.ctx, c.Dir, id, passphrase, personal, c.NoEncrypt)
	if err != nil {
		return err
	}
	home := clusterdir.Client(c.Dir, me)
	path := filepath.Join(c.Dir, "cluster.toml")
	fmt.Fprintf(p.stdout, "client %d, %s, has a new key, in %s and %s.\n\n", me.ID, me.Name, terminal.Quote(path), terminal.Quote(filepath.Join(home, "key")))
	fmt.Fprintf(p.stdout, "1. One at a time, copy the new cluster.toml to each of these and restart it; go on to the next when\n"+
		"   bfsd wait --config %s --id I   has returned. If a replica is down, copy the file before it starts.\n", terminal.Quote(path))
	for _, other := range cluster.Replicas {
		fmt.Fprintf(p.stdout, "     replica %d at %s\n", other.ID, other.Peer)
	}
	fmt.Fprintf(p.stdout, "2. Copy the new cluster.toml and %s to %s, and restart it. Replicas with the new file refuse its old key, so do\n"+
		"   this as soon as three of four replicas (five of seven) have the file.\n", terminal.Quote(filepath.Join(filepath.Base(home), "key")), me.Name)
	fmt.Fprintf(p.stdout, "3. Delete %s here, unless it is used here: only %s needs its key.\n", terminal.Quote(home), me.Name)
	offerDeploy(p, cluster, "For services, this does steps 1 to 3", deployCommand(path))
	if me.IsGateway() {
		fmt.Fprintf(p.stdout, tlsReminder+"\n", me.Name)
	}
	return nil
}
